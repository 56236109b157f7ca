"""When an installation reserves evacuations, and what that does to the policy's files."""
import os
import tempfile
import unittest
from pathlib import Path

from ansible_collections.nova_evac.ha.plugins.filter import reservation
from ansible_collections.nova_evac.ha.plugins.modules import policy


def api(name, *kinds):
    return {"item": name, "has_api": True, "host": name, "rules": [{"file": "/p.yaml", "kind": kind} for kind in kinds]}


def cloud(**changes):
    return {"cloud": {"outside": [], "controllers": ["a", "b"], "has_masakari": False, **changes}}


NO_API = {"item": "b", "has_api": False, "host": "", "rules": []}
FIRST = {"wish": [], "is_first": True, "is_in_trial": False, "under_kolla": False, "is_listed": False, "left_out": [],
         "machines": [api("a"), api("b")], "source": {"skipped": True}, **cloud()}
KOLLA = {"under_kolla": True, "source": api("localhost")}


class Decision(unittest.TestCase):
    def expect(self, why, changes):
        got = reservation.why_not_reserve({**FIRST, **changes})
        self.assertTrue(why in got and bool(why) == bool(got), f"{changes}: got {got!r}, want {why!r}")

    def test_a_first_installation_reserves(self):
        for changes in [{}, {"machines": [api("a", "ours"), api("b")]}, {**KOLLA, "machines": []},
                        {"machines": [api("a"), NO_API], **cloud(controllers=["a"])},
                        {"is_listed": True, **cloud(controllers=["elsewhere"])}]:
            self.expect("", changes)

    def test_each_obstacle_yields_to_the_variable(self):
        for why, changes in [
            ("only a first", {"is_first": False}), ("a trial", {"is_in_trial": True}),
            ("Masakari", cloud(has_masakari=True)), ("lacks c9", cloud(outside=["c9"])),
            ("lacks c9", {**KOLLA, **cloud(outside=["c9"])}), ("unknown: 503", {"cloud": {"msg": "503"}}),
            ("such as on c", cloud(controllers=["a", "b", "c"])), ("such as on c", {"left_out": ["c"]}),
            ("such as on b", {"machines": [api("a"), NO_API]}),
            ("such as on b", {"machines": [api("a"), NO_API], "is_listed": True}),
            ("such as on b", {"machines": [api("a"), {"item": "b", "unreachable": True}], "is_listed": True}),
        ]:
            self.expect(why, changes)
            self.expect("", {**changes, "wish": [True]})

    def test_other_obstacles_do_not(self):
        self.expect("is false", {"wish": [False]})
        for wish in [[], [True]]:
            self.expect("a rule of yours", {"wish": wish, "machines": [api("a", "other"), api("b")]})
            self.expect("a rule of yours", {"wish": wish, "machines": [api("a", "manual"), api("b")]})
            self.expect("a rule of yours", {"wish": wish, **KOLLA, "source": api("localhost", "other")})
            self.expect("found no package", {"wish": wish, "machines": [NO_API]})

    def test_the_summary_says_where_the_rule_is_missing(self):
        def summary(**changes):
            return "".join(reservation.reservation_summary({**FIRST, **changes}, "why", False))

        self.assertEqual(summary(machines=[api("a", "ours"), api("b", "manual"), NO_API]), "")
        self.assertIn("not reserved on b,", summary(machines=[api("a", "ours"), api("b", "ours", "other")]))
        self.assertIn("not reserved on b, c,", summary(machines=[api("a", "ours"), {"item": "b"}], left_out=["c"]))
        self.assertIn("may not be reserved", summary(machines=[NO_API]))
        self.assertIn("kolla-ansible reconfigure", summary(source=api("localhost", "ours")))


class Files(unittest.TestCase):
    def setUp(self):
        self.dir = Path(tempfile.mkdtemp(dir=".")).absolute()
        self.file = self.dir / "policy.yaml"

    def kinds(self, text):
        self.file.write_text(text)
        return [rule["kind"] for rule in policy.rules_in([self.file])]

    def test_rules_are_told_apart(self):
        name = policy.NAME
        for text, want in {
            f'#"{name}": "rule:context_is_admin"\n  # {name}: x\n"{name}:more": "@"\n"a": "rule:{name}"': [],
            f'{name}: "!"': ["other"], f'{{"a": "@", "{name}":"@"}}': ["other"],
            f'"{name}": "{policy.RULE}"\r\n': ["manual"], f'"{name}": "{policy.RULE} or role:ops"': ["other"],
            policy.OUR_LINE: ["ours"], policy.OUR_LINE.replace("evacuator", "ops"): ["other"],
        }.items():
            self.assertEqual(self.kinds(text), want, text)

    def test_the_sites_file_keeps_its_text_and_mode(self):
        text = b'---\r\n# caf\xc3\xa9\n"a": "@"  # ours\n'
        self.file.write_bytes(text)
        self.file.chmod(0o640)
        before = self.file.stat()
        policy.write(self.file, policy.with_rule(self.file))
        self.assertEqual(self.file.read_bytes(), text + policy.OUR_LINE.encode() + b"\n")
        policy.take_out(self.file)
        after = self.file.stat()
        self.assertEqual((self.file.read_bytes(), after.st_ino, after.st_mode), (text, before.st_ino, before.st_mode))

    def test_no_line_is_added_that_would_break_the_file(self):
        for text in ['{"a": "@"}', '  "a": "@"', '"a": "@"\n...\n', "{% if a %}\n{% endif %}", "- a"]:
            self.file.write_text(text)
            self.assertRaises(policy.Failure, policy.with_rule, self.file)

    def test_kollas_json_is_not_hidden_by_a_new_yaml(self):
        (self.dir / "policy.json").write_text("")
        self.assertRaises(policy.Failure, policy.with_rule, policy.kolla_files(self.dir)[1])

    def test_nova_can_read_a_new_file_under_any_umask(self):
        self.addCleanup(os.umask, os.umask(0o077))
        file = self.dir / "policy.d" / policy.DROP_IN
        policy.write(file, policy.with_rule(file))
        self.assertEqual([oct(path.stat().st_mode)[-3:] for path in (file.parent, file)], ["755", "644"])
        policy.take_out(file)
        self.assertEqual(list(file.parent.iterdir()), [])


unittest.main()
