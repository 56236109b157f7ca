"""How the preflight finds and judges the instances' disks."""
import json
import os
import subprocess
import tempfile
import unittest
from pathlib import Path
from unittest import mock

from ansible_collections.nova_evac.ha.plugins.filter.storage import judge_storage
from ansible_collections.nova_evac.ha.plugins.module_utils import command, nova_conf
from ansible_collections.nova_evac.ha.plugins.modules import storage

UNKNOWN = {"kind": "", "place": "", "fsid": "", "probe": "", "seen": None, "mount": "", "missing_mounts": [],
           "error": ""}
NFS = "nfs4 /srv"


def directory(probe, seen, **more):
    return {**UNKNOWN, "kind": "directory", "place": "/srv", "probe": probe, "mount": NFS if probe else "",
            "seen": seen and " ".join(seen), **more}


def ceph(fsid="1", pool="vms", **more):
    return {**UNKNOWN, "kind": "ceph", "place": pool, "fsid": fsid, **more}


A, B = directory("a", "ab"), directory("b", "ab")
HUNG = directory("", None, error="no answer in 30 seconds")
LVM = {**UNKNOWN, "kind": "lvm", "place": "vg"}


def judge(*storages, declared="abcd", in_nova="", local_disks="leave", is_installed=False):
    """Judges the hosts a, b and so on."""
    machines = [{"node": node, "shared_disks": "nas" * (node in declared)} for node in "abcd"[:len(storages)]]
    return judge_storage(machines, list(storages), {node: ["own"] for node in in_nova}, local_disks, is_installed)


class Judgement(unittest.TestCase):
    def test_false_declarations(self):
        for storages, want in [
            ([A, B, directory("c", "c")], "a, b share the directory /srv; c has the directory /srv alone"),
            ([A, B, directory("", "", error="Permission denied")], "c has the directory /srv alone"),
            ([directory("a", "a"), directory("b", "b"), HUNG], ": a, b each have the directory /srv alone[.]"),
            ([ceph(), ceph(), ceph(fsid="2")], "a, b share the pool vms of Ceph 1; c has the pool vms of Ceph 2"),
            ([ceph(), ceph(pool="ssd")], "b has the pool ssd"),
            ([ceph(), ceph(fsid="", pool="ssd", error="timed out")], "b has the pool ssd"),
            ([ceph(), directory("b", "b")], "b has the directory"),
            ([LVM, LVM], "a, b each have the volume group vg"),
        ]:
            with self.subTest(want):
                only, = judge(*storages)["problems"]
                self.assertRegex(only["text"], want)
                self.assertTrue(only["is_tolerable"])

    def test_a_declaration_in_nova_counts(self):
        only, = judge(ceph(), ceph(fsid="2"), declared="", in_nova="ab")["problems"]
        self.assertIn("openstack aggregate remove host own HOST", only["text"])
        self.assertEqual(judge(A, B, declared="", in_nova="ab", local_disks="")["advice"], [])

    def test_true_declarations_cause_no_word(self):
        for storages in [[A, B], [ceph(), ceph()], []]:
            verdict = judge(*storages, local_disks="")
            self.assertEqual([verdict[key] for key in ("problems", "warnings", "advice", "reminders")], [[]] * 4)

    def test_no_answer_is_no_proof(self):
        for storages, want in [
            ([A, B, HUNG], "c: .*not verified: no answer"),
            ([ceph(), ceph(fsid="", error="timed out")], "b: .*timed out"),
            ([ceph(), {**UNKNOWN, "error": "no configuration"}], "b: .*no configuration"),
            ([directory("", "", error="read-only")] * 2, "a, b: .*read-only"),
            ([ceph()], "a: .*no other host"),
        ]:
            verdict = judge(*storages)
            self.assertEqual(verdict["problems"], [], want)
            self.assertRegex("\n".join(verdict["warnings"]), f"^WARNING: {want}.*$")

    def test_the_line_to_add(self):
        for storages, declared, want in [
            ([A, B, directory("c", "c")], "", ["^a, b .* for them .*: nova_evac_shared_disks: shared-directory$"]),
            ([ceph(), ceph(), ceph()], "ab", ["for c in .*: nas$"]),
            ([ceph(), ceph(), ceph("2"), ceph("2")], "", ["^a, b .*: ceph$", "^c, d .*: ceph-2$"]),
            ([directory("a", "a"), directory("b", "b"), HUNG, HUNG], "", []),
        ]:
            verdict = judge(*storages, declared=declared)
            self.assertEqual([len(verdict["advice"]), len(verdict["reminders"])], [len(want)] * 2, verdict)
            for line, reminder, pattern in zip(verdict["advice"], verdict["reminders"], want):
                self.assertRegex(line, pattern)
                self.assertIn(line, reminder)
            self.assertEqual(judge(*storages, declared=declared, local_disks="evacuate")["reminders"], [])
            self.assertEqual(judge(*storages, declared=declared, local_disks="")["reminders"], verdict["reminders"])

    def test_a_site_that_has_not_chosen_is_warned(self):
        for local_disks, count in [("", 1), ("leave", 0), ("evacuate", 0)]:
            warnings = judge(A, B, directory("c", "c"), declared="ab", local_disks=local_disks)["warnings"]
            self.assertEqual([line.startswith("WARNING: c: no shared") for line in warnings], [True] * count)

    def test_an_installed_site_that_has_not_chosen_gets_the_upgrade_step(self):
        for local_disks, declared, want in [("", "", True), ("leave", "", False), ("", "ab", False)]:
            said = " ".join(judge(A, B, declared=declared, local_disks=local_disks, is_installed=True)["warnings"])
            self.assertEqual("also after a rollback" in said, want, said)

    def test_a_gate_waits_only_for_a_verified_mount(self):
        self.assertEqual(judge(A, {**B, "mount": ""}, directory("c", "c"), HUNG)["gate_mounts"], {"a": NFS})

    def test_only_ceph_withdraws_a_mount(self):
        verdict = judge(directory("a", "a", missing_mounts=["/srv"]), ceph(missing_mounts=["/srv"]), declared="")
        self.assertEqual(verdict["gate_mounts"], {"b": ""})
        self.assertRegex("\n".join(verdict["warnings"]), "^WARNING: a: /srv is not mounted.*$")


class Configuration(unittest.TestCase):
    def test_the_order_of_the_files(self):
        files = ["/etc/nova/nova.conf", "/etc/nova/nova-compute.conf"]
        directories = [f"{file}.d" for file in files]
        for arguments, want in [
            ([], files + directories),
            (["nova-compute", "--config-file=/b", "--log-file=/c", "--config-file", "/a"], directories + ["/b", "/a"]),
            (["--config-dir", "/d"], files + ["/d"]),
        ]:
            self.assertEqual(nova_conf.sources(arguments), want)

    def test_values(self):
        for text, want in [
            ("", "/lib/instances"),
            ("[DEFAULT]\r\ninstances_path: '${state_path}/a b' \r\n", "/lib/a b"),
            ("[DEFAULT]\n#instances_path = /a\n;x\nstate_path=/b\nstate_path = /c$$", "/c$/instances"),
            ("[DEFAULT]\nfilters = a,\n  instances_path = /a\n[default]\nstate_path = /b", "/lib/instances"),
        ]:
            conf = nova_conf.Conf()
            conf.add("first", "[DEFAULT]\nstate_path = /lib\n[LibVirt]\nimages_type = rbd")
            conf.add("second", text)
            self.assertEqual([conf.get("DEFAULT", "instances_path"), conf.get("libvirt", "images_type")], [want, "rbd"])

    def test_errors_quote_no_line(self):
        for text, want in [("[DEFAULT]\nsecret", "^line 2 of f is malformed$"), ("", "no value for state_path"),
                           ("[DEFAULT]\nstate_path = $instances_path", "no value for instances_path")]:
            with self.assertRaisesRegex(nova_conf.ConfError, want):
                conf = nova_conf.Conf()
                conf.add("f", text)
                conf.get("DEFAULT", "instances_path")


class Probe(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(mock.patch.object(storage.Compute, "find_daemon", return_value=[]))

    def mark(self, name, text):
        (self.root / name).write_text(text)
        compute, found = storage.Compute(""), dict(UNKNOWN)
        compute.arguments = [f"--config-file={self.root / name}", f"--config-dir={self.root}/none"]
        storage.mark(compute, found)
        return compute, found

    def test_hosts_see_the_files_in_their_own_directory(self):
        for name in ("shared", "local"):
            (self.root / name).mkdir()
        (self.root / "link").symlink_to("shared")
        left = self.root / "shared" / f"{storage.PROBE}left"
        left.touch()
        os.utime(left, (0, 0))
        hosts = [self.mark(f"{path}.conf", f"[DEFAULT]\ninstances_path = {self.root / path}")
                 for path in ("shared", "link", "local")]
        for compute, found in hosts:
            storage.look(compute, found, [other["probe"] for _, other in hosts])
        only, = judge(*[found for _, found in hosts])["problems"]
        self.assertRegex(only["text"], "a, b share .*; c has")
        for compute, found in hosts:
            storage.clean(compute, found)
        self.assertEqual(list(self.root.glob("*/.*")), [])

    def test_ceph_is_asked_as_nova_would(self):
        (self.root / "ceph").write_text('#!/bin/sh\necho "$*"')
        (self.root / "ceph").chmod(0o700)
        self.enterContext(mock.patch.dict(os.environ, PATH=f"{self.root}:{os.environ['PATH']}"))
        _, found = self.mark("conf", "[libvirt]\nimages_type = rbd\nrbd_user = nova\nimages_rbd_ceph_conf = /c")
        self.assertEqual(found, ceph("fsid --connect-timeout=15 --id nova --conf /c", "rbd"))

    def test_a_process_that_cannot_be_killed_is_not_awaited(self):
        with mock.patch.object(subprocess.Popen, "kill", autospec=True) as kill:
            self.assertIn("no answer", command.run(["sleep", "600"], seconds=0).stderr)
        with kill.call_args[0][0] as process:
            process.kill()

    def test_the_mounts_for_which_the_gate_waits(self):
        root, nfs = "1 0 8:1 / / rw - ext4 /dev/sda1 rw\n", "2 1 0:50 / /srv/nova rw - nfs4 nas:/ rw\n"
        for path, table, is_missing in [
            ("/srv/nova", nfs, False),
            ("/link", nfs, False),
            ("/srv/nova", nfs.replace("rw -", "ro -"), True),
            ("/srv/nova", nfs + "3 2 0:51 / /srv/nova rw - tmpfs none rw\n", True),
            ("/srv/nova", nfs + "3 1 0:51 / /srv rw - tmpfs none rw\n", True),
        ]:
            with mock.patch.object(Path, "read_text", side_effect=[root + table, f"nfs {path}\n"]), \
                    mock.patch("os.path.isfile", return_value=True), \
                    mock.patch.object(storage, "output_of", return_value="/srv/nova\n"):
                self.assertEqual(storage.missing_mounts(), [path] * is_missing, table)

    def test_the_mount_of_a_container(self):
        root, data = "1 0 8:1 / / rw - ext4 /dev/sda1 rw\n", "/var/lib/docker/volumes/nova_compute/_data"

        def nfs(path):
            return f"2 1 0:50 / {path} rw shared:1 - nfs4 nas:/ rw\n"

        named = {"Type": "volume", "Name": "nova_compute", "Source": data}
        for volume, options, on_host, inside, want in [
            ({"Type": "bind", "Source": "/srv/a b/nova"}, None, nfs(r"/srv/a\040b"), nfs("/nova"), "/srv/a b"),
            (named, None, nfs(f"{data}/instances"), nfs("/nova/instances"), f"{data}/instances"),
            (named, None, nfs(data), nfs("/nova"), data),
            (named, {"type": "nfs"}, nfs(data), nfs("/nova"), None),
            (named, None, "", nfs("/nova/instances"), None),
        ]:
            answers = {"container": json.dumps([{"Mounts": [{**volume, "Destination": "/nova/"}]}]),
                       "volume": json.dumps([{"Driver": "local", "Options": options}]), "exec": root + inside}
            with mock.patch.object(Path, "read_text", return_value=root + on_host), \
                    mock.patch.object(storage, "output_of", lambda words, _="": answers.get(words[1], words[1])):
                mount = storage.Compute("docker").mount_of("/nova/instances")
            self.assertEqual(mount and mount.path, want)


unittest.main()
