"""The decisions of the preflight, and its messages."""
import os
import socket
import unittest
from pathlib import Path

from ansible_collections.nova_evac.ha.plugins.filter import files, messages, preflight
from ansible_collections.nova_evac.ha.plugins.modules import kolla_image, ports

CONF = "totem {\n}\nnodelist {\n    node {\n        ring0_addr: %s\n    }\n}\n"
RESOLVED = {"a": ["192.0.2.1"], "b": ["192.0.2.2"], "c": ["192.0.2.3"], "a2": ["192.0.2.4"], "b2": ["192.0.2.5"]}
NO_CLUSTER = {"members": [], "remotes": {}, "has_resources": False, "has_supervisor": False, "instance_monitor": "",
              "can_fence": False, "has_older_name": False}
UNUSED = {**NO_CLUSTER, "members": ["a", "b"]}
INSTALLED = {**UNUSED, "remotes": {"c": {"server": "c", "port": ""}}, "has_resources": True, "has_supervisor": True,
             "can_fence": True}
FILES = {"nova_evac_dist": "dist", "nova_evac_program": "/bin/sh", "nova_evac_cacert": "",
         "nova_evac_kolla_sources": ""}
KOLLA = {"engine": "docker"}


def setUpModule():
    os.mkdir("dist")
    for name in ("nova-evac", "nova-evac-common", "nova-evac-compute"):
        Path(f"dist/{name}_1_amd64.deb").touch()


def judge(cluster=NO_CLUSTER, settings=None, **changes):
    """Judges the controllers a and b, and the compute host c."""
    machines = [{
        "node": node, "address": node, "second_address": "", "is_controller": node != "c", "is_compute": node == "c",
        "is_bare": node != "c" and cluster is NO_CLUSTER, "cluster": cluster, "resolved": RESOLVED, "debs": {},
        "os_family": "Debian", "architecture": "x86_64", "pacemaker": "2.1.5-1", "corosync_conf": "", "key_sums": {},
        "is_being_built": False, "is_connected": False, "containers": [], "engine_error": "", "dist": "dist",
        **changes.get(node, {})} for node in "abc"]
    return preflight.judge_site(machines, {
        "engine": "", "kolla_image": "image:1", "reconfigure": False, "parameters": {}, "files": FILES, "leader": "a",
        "has_all_controllers": True, "online_members": [], "corosync_conf": CONF % "new", **(settings or {})})


class Site(unittest.TestCase):
    def test_each_mistake_is_one_problem(self):
        key = "/etc/pacemaker/authkey"
        for given, want in [
            (dict(b={"resolved": {**RESOLVED, "b": ["192.0.2.2", "::1"]}}), "b: b is a loopback address on b"),
            (dict(b={"resolved": {**RESOLVED, "c": []}}), "c: c does not resolve on b"),
            (dict(c={"pacemaker": "2.1.2-1ubuntu3"}), "c: Pacemaker 2.1.2 .* Ubuntu 22.04"),
            (dict(c={"os_family": "RedHat"}), "c: .*need apt"),
            (dict(c={"debs": {"pacemaker": "1"}}), "c: the package pacemaker"),
            (dict(c={"architecture": "aarch64"}), "c: dist must have one build"),
            (dict(c={"is_connected": True}), "c: .*but not as c"),
            (dict(c={"node": "b"}), "2 machines have the name b"),
            (dict(b={"corosync_conf": "by hand"}), "b: .*another corosync.conf"),
            (dict(cluster={**UNUSED, "members": ["a"]}), "b: .*not in the cluster of a"),
            (dict(a={"key_sums": {key: "1"}}, c={"key_sums": {key: "2"}}), "c: .* differs from that of a"),
            (dict(a={"second_address": "a2"}, b={"second_address": "b"}), "not used otherwise"),
            (dict(settings={"files": {**FILES, "nova_evac_cacert": "none"}}), "Correct nova_evac_cacert"),
            (dict(settings={"files": {**FILES, "nova_evac_dist": ""}}), "set nova_evac_dist"),
            (dict(settings={**KOLLA, "kolla_image": ""}), "set nova_evac_program and nova_evac_kolla_image"),
            (dict(settings={**KOLLA, "files": {**FILES, "nova_evac_kolla_sources": "/bin/sh"}}), "must end with"),
            (dict(settings=KOLLA, c={"engine_error": "not found"}), "c: docker does not work: not found"),
            (dict(settings={"online_members": ["a", "d"]}), "d is online"),
            (dict(settings=KOLLA, a={"second_address": "a2"}), "Kolla writes its own"),
            (dict(settings=KOLLA, b={"containers": ["masakari_hostmonitor"]}), "b: Masakari"),
            (dict(settings=KOLLA, b={"cluster": INSTALLED}), "b: .*with fencing on"),
        ]:
            with self.subTest(want):
                only, = judge(**given)["problems"]
                self.assertRegex(only["text"], want)

    def test_what_is_no_mistake(self):
        looped = {"resolved": {**RESOLVED, "b": ["127.0.1.1"]}}
        for given in [{}, dict(c={"pacemaker": "2.1.10"}), dict(c={"pacemaker": ""}), dict(cluster=INSTALLED, b=looped),
                      dict(settings=KOLLA, b=looped), dict(a={"second_address": "a2"}, b={"second_address": "b2"}),
                      dict(settings=KOLLA, cluster=INSTALLED, a={"containers": ["hacluster_pacemaker"]})]:
            self.assertEqual(judge(**given)["problems"], [], given)

    def test_when_corosync_conf_is_replaced(self):
        old = {"corosync_conf": CONF % "old"}
        self.assertTrue(judge(UNUSED, a=old, b=old)["starts_anew"])
        for given in [dict(a={"corosync_conf": CONF % "new"}), dict(a=old, b={"corosync_conf": "# by hand\n" + CONF}),
                      dict(a=old, b={"cluster": {**UNUSED, "has_resources": True}}),
                      dict(a=old, settings={"has_all_controllers": False})]:
            self.assertFalse(judge(UNUSED, **given)["starts_anew"], given)

    def test_who_builds_the_cluster(self):
        ours, older, foreign = ({"corosync_conf": conf} for conf in (CONF % "new", CONF % "old", "by hand"))
        for given, want in [
            (dict(), True),
            (dict(settings=KOLLA), True),
            (dict(cluster=UNUSED, a=ours, b=ours), True),
            (dict(cluster=UNUSED, a=older, b=older), True),
            (dict(cluster=UNUSED, a=foreign, b=foreign), False),
            (dict(cluster=UNUSED, a=foreign, b={"is_bare": True}), False),
            (dict(cluster=UNUSED, settings=KOLLA), False),
            (dict(cluster=INSTALLED, a=ours, b=ours), False),
            (dict(cluster={**UNUSED, "has_resources": True}, settings=KOLLA), False),
            (dict(cluster={**UNUSED, "has_resources": True}, settings=KOLLA, b={"is_being_built": True}), True),
            (dict(cluster=INSTALLED, settings=KOLLA, b={"is_being_built": True}), False),
        ]:
            self.assertEqual(judge(**given)["builds_cluster"], want, given)

    def test_the_monitors_are_on_unless_they_are_turned_off(self):
        off, older = {"instance_monitor": "No"}, {"has_older_name": True}
        for cluster, parameters, want in [
            ({}, {}, True), (off, {}, False), ({}, {"instance-monitor": False}, False),
            (off, {"instance_monitor": True}, True), (off, {"instance_monitor": ""}, True),
            (off, {"instance_monitor": None}, True), (older, {}, False), (older, {"instance_monitor": 1}, True),
        ]:
            site = judge({**INSTALLED, **cluster}, {"parameters": parameters})
            self.assertEqual(site["asks_monitors"], want, (cluster, parameters))

    def test_an_installed_site_only_gets_a_warning_from_a_new_check(self):
        for cluster, counts in [(NO_CLUSTER, [2, 0]), (INSTALLED, [1, 1])]:
            site = judge(cluster, a={"pacemaker": "2.0.5"}, b={"pacemaker": "2.0.5"}, c={"os_family": "Suse"})
            verdict = messages.verdict(site["problems"], site["is_installed"])
            self.assertEqual([len(verdict["errors"]), len(verdict["warnings"])], counts, verdict)


class Ports(unittest.TestCase):
    def test_only_a_new_node_listens(self):
        for given, want in [
            ({}, {"a": {5405: True}, "b": {5405: True}, "c": {3121: True, 3122: True}}),
            (dict(cluster=INSTALLED), {"a": {}, "b": {}, "c": {3121: False, 3122: False}}),
            (dict(cluster=INSTALLED, b={"is_bare": True}, settings={"parameters": {"instance_monitor": False}}),
             {"a": {}, "b": {5405: True}, "c": {3121: False}}),
        ]:
            planned = judge(**given)["ports"]
            self.assertEqual({node: {p["number"]: p["may_listen"] for p in planned[node]} for node in planned}, want)

    def test_a_new_node_that_would_be_fenced_is_never_tolerated(self):
        for cluster, want in [(NO_CLUSTER, [False, True]), (INSTALLED, [True, True])]:
            blocked = [{**port, "source": node, "error": ""} for node in "ab" for port in judge(cluster)["ports"]["c"]]
            problems = preflight.port_problems([], blocked)
            self.assertEqual([p["is_tolerable"] for p in problems], want)
            self.assertRegex(problems[0]["text"], "^c: TCP port 3121 .* from a, b")

    def test_a_listener_answers_until_it_is_closed(self):
        node = f"test-{os.getpid()}"
        address = socket.inet_ntoa((0x7f800000 + os.getpid()).to_bytes(4, "big"))  # no other test has it
        opened = ports.listen(node, [{"address": address, "protocol": protocol, "number": 15405, "may_listen": True}
                                     for protocol in ("TCP", "UDP")])
        self.addCleanup(ports.close, node)
        self.assertEqual(ports.probe("a", opened), [])
        ports.close(node)
        self.assertEqual([port["error"] for port in ports.probe("a", opened)], ["connection refused"] * 2)
        self.assertEqual(ports.probe("a", [{**port, "is_listening": False} for port in opened]), [])


class Files(unittest.TestCase):
    def test_relative_paths(self):
        context = {"ansible_inventory_sources": [os.path.abspath("dist/inventory.yml")]}
        for path, want in [("dist", "dist"), ("nova-evac_1_amd64.deb", "dist/nova-evac_1_amd64.deb"), ("none", "none")]:
            self.assertEqual(files.local_path(context, path), os.path.abspath(want))

    def test_the_packages_of_an_alias(self):
        for distribution, release, want in [
            ("Debian", "trixie", ["fence-agents-ipmilan"]), ("Debian", "bookworm", ["fence-agents"]),
            ("Ubuntu", "noble", ["fence-agents-base", "fence-agents-extra"]),
        ]:
            machine = {"agents": ["fence_redfish"], "debs": {}, "distribution": distribution, "release": release}
            self.assertEqual(files.agent_packages(["fence_idrac", "fence_redfish"], machine), [*want, "ipmitool"])


class Messages(unittest.TestCase):
    def test_a_check_that_has_crashed_is_a_problem(self):
        results = [{}, {"skipped": True, "msg": "skipped"}, {"msg": "MODULE FAILURE", "module_stderr": "x\nKeyError\n"}]
        self.assertEqual(messages.verdict(messages.problems_in(results, "a"), True)["errors"],
                         ["a: MODULE FAILURE KeyError"])

    def test_nfs(self):
        for mount, want in [("nfs4 rw,vers=4.2,local_lock=none 0", []), ("nfs rw,vers=3,nolock 0", ["local_lock."]),
                            ("nfs rw,vers=3,hard 0", ["NFSv4."])]:
            machines = [{"node": node, "is_compute": True, "nfs_mounts": [f"nas:/ /srv {mount}"]} for node in "ab"]
            self.assertEqual([line.split()[-1] for line in messages.nfs_warnings(machines)], want)

    def test_a_site_with_a_remote_watchdog_is_upgraded(self):
        findings = [{"severity": severity, "check": topic, "found": "x"}
                    for severity, topic in [("broken", "watchdog"), ("broken", "level"), ("hint", "size")]]
        self.assertEqual(messages.check_verdict(findings),
                         {"errors": ["BROKEN: level: x"], "warnings": ["BROKEN: watchdog: x"]})

    def test_each_host_that_needs_a_restart_is_listed(self):
        finding = {"severity": "warning", "check": "instance-monitor", "about": "restart-needed", "do": "restart it"}
        for found, end in [("on c1, c2", "restart it"), ("on c1 and 1 more", "All of them: c1, c2")]:
            only, = messages.check_verdict([{**finding, "found": found, "hosts": ["c1", "c2"]}])["warnings"]
            self.assertTrue(only.endswith(end), only)

    def test_the_summary_gives_each_cause_of_its_headline_once(self):
        def entry(host, cause, urgency="deferred"):
            return {"host": host, "cause": cause, "urgency": urgency, "waiting_for": f"Because of\n{cause}."}

        hosts = [entry("a", "x"), entry("b", "x"), entry("c", "y"), entry("d", "z", "none"), entry("*", "w")]
        findings = [{"severity": "warning", "cause": "y"}, {"severity": "hint", "cause": "x"}, {"severity": "warning"}]
        self.assertEqual(messages.status_causes(hosts, findings),
                         ["WARNING: a, b: Because of x.", "WARNING: all hosts: Because of w."])

    def test_the_summary_waits_for_a_final_headline(self):
        for status, want in [("Nothing to do. 3 of 3 hosts are protected.\n", True),
                             ("WARNING for a.\n\nNot known yet is in another paragraph", True),
                             ("Nothing to do. The hosts have not been checked yet.", False),
                             ("No host is known to be protected yet. Being\nchecked: a.", False),
                             ("No instances are down. Not known yet, or out of date: past failures.", False)]:
            self.assertEqual(messages.has_verdict(status), want, status)

    def test_disks_without_a_choice_stop_no_playbook(self):
        broken = {"severity": "broken", "check": "disks"}
        findings = [{**broken, "found": "x", "cause": "local_disks_not_chosen"}, {**broken, "found": "y"}]
        self.assertEqual(messages.check_verdict(findings),
                         {"errors": ["BROKEN: disks: y"], "warnings": ["BROKEN: disks: x"]})
        hosts = [{"host": "a", "cause": "local_disks_not_chosen"}, {"host": "b", "cause": "unhealthy"}, {"host": "c"}]
        only, = messages.status_warnings(hosts)
        self.assertRegex(only, "^WARNING: a: not protected")
        self.assertEqual(len(messages.status_warnings([*hosts, {"host": "d", "cause": "storage_lost"}])), 2)

    def test_a_wait_names_what_is_missing(self):
        cluster = {"nodes": ["a", "b", "c"], "members": ["a", "b"], "fencing": True}
        for state, want, unwanted in [({"online": ["a"]}, "Not online: b[.] .*UDP port 5405", "3121|FENCING"),
                                      ({"online": ["a", "b"], "fencing": False}, "c[.] .*3121.*IS OFF", "5405")]:
            said = messages.why_not_online({**cluster, **state}, ["a", "b"], False)
            self.assertRegex(said, want)
            self.assertNotRegex(said, unwanted)

    def test_a_failed_build_shows_its_error_and_no_password(self):
        said = kolla_image.why_failed("image", "E: Failed to fetch http://me:pw@mirror/a\nError: building at STEP 4")
        self.assertIn("build: E: Failed to fetch http://mirror/a. ", said)


unittest.main()
