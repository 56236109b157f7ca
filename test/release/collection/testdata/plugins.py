"""The decisions of the collection's plugins."""
import unittest
import uuid
from types import SimpleNamespace
from unittest import mock
from xml.etree.ElementTree import fromstring

from ansible.errors import AnsibleFilterError
from ansible_collections.nova_evac.ha.plugins.filter import site
from ansible_collections.nova_evac.ha.plugins.module_utils.cib import has_older_name, parameter, supervisors
from ansible_collections.nova_evac.ha.plugins.module_utils.redfish import System
from ansible_collections.nova_evac.ha.plugins.modules import cluster_info, fencing, program

A, B = "4c4c4544-0032-3510-8051-b7c04f4e5a32", "30373237-3132-584d-5131-333032584b4a"
AMI_SAMPLE = "03000200-0400-0500-0006-000700080009"


def machine(node, ip, machine_uuid="", levels=(), **bmc):
    return {"node": node, "uuid": machine_uuid, "levels": list(levels),
            "bmc": {"agent": "fence_ipmilan", "ip": ip, "ipport": "", "username": "fence", "password": "pw", **bmc}}


def site_of(*machines, confirmed=()):
    params = {"machines": machines, "broken": [], "confirmed": confirmed, "prefix": [], "agent_prefix": [],
              "stored_cib": ""}
    return fencing.Site(SimpleNamespace(params=params))


def cluster(device="", levels="", records=""):
    return fencing.Cluster(fromstring(f"""<cib><configuration>
        <crm_config><cluster_property_set id="nova-evac">{records}</cluster_property_set></crm_config>
        <resources>{device}<primitive id="hook" class="stonith" type="fence_nova_evac"/></resources>
        <fencing-topology>{levels}</fencing-topology></configuration></cib>"""))


def ipmi(ip, description=fencing.OWN_DEVICE, name="ip"):
    return f"""<primitive id="ipmi-a" class="stonith" type="fence_ipmilan" description="{description}">
        <instance_attributes id="p"><nvpair id="1" name="pcmk_host_list" value="a"/>
        <nvpair id="2" name="{name}" value="{ip}"/><nvpair id="3" name="pcmk_delay_max" value="5"/>
        </instance_attributes></primitive>"""


class Proof(unittest.TestCase):
    def test_each_byte_order(self):
        s, value = site_of(machine("a", "192.0.2.1", A), machine("b", "192.0.2.2", B)), uuid.UUID(A)
        for guid in (value.bytes, value.bytes_le, value.bytes[::-1]):
            self.assertEqual(s.prove(s.devices, [[System(guid)]] * 2), (s.devices[:1], s.devices[1:]))
            self.assertRegex(s.problems.pop()["text"], "BMC of b .* belongs to a")

    def test_the_agent_would_choose_another_system(self):
        for can_be_switched in (True, False):
            s = site_of(machine("a", "192.0.2.1", A))
            proven, _ = s.prove(s.devices, [[System(uuid.UUID(A).bytes, "/1"), System(b"", "/2", can_be_switched)]])
            self.assertIn("systems_uri to /1", s.problems[0]["text"])
            self.assertEqual((proven, s.problems[0]["is_tolerable"]), ([], not can_be_switched))

    def test_what_proves_nothing(self):
        zero, sample, swapped = str(uuid.UUID(int=0)), AMI_SAMPLE, uuid.UUID(AMI_SAMPLE).bytes_le.hex()
        for uuids, guid in [((A, A), A), ((zero, B), zero), ((A, ""), B), ((sample, B), sample),
                            ((swapped, B), sample)]:
            s = site_of(machine("a", "192.0.2.1", uuids[0]), machine("b", "192.0.2.2", uuids[1]))
            self.assertEqual(s.prove(s.devices, [[System(uuid.UUID(guid).bytes)], []]), ([], []))
            self.assertEqual(len(s.notes), 1)

    def test_the_uuid_is_read_with_the_agents_login(self):
        device = site_of(machine("a", "192.0.2.1", A, auth="md5")).devices[0]
        with mock.patch.object(fencing.bmc, "run", return_value=SimpleNamespace(stdout="")) as run:
            fencing.bmc.systems([], device)
        self.assertIn("-A md5", " ".join(run.call_args.args[0]))


class Devices(unittest.TestCase):
    def test_disagreements(self):
        record = '<nvpair id="r" name="host-a.example.org" value="phase=fenced node=a"/>'
        for cib, proven, confirmed, want in [
            (cluster(), False, [], None),
            (cluster(ipmi("192.0.2.1")), False, [], None),
            (cluster(ipmi("192.0.2.2")), False, [], "nova_evac_correct_fencing=a"),
            (cluster(ipmi("192.0.2.2")), True, [], None),
            (cluster(ipmi("192.0.2.2")), False, ["a"], None),
            (cluster(ipmi("192.0.2.2"), records=record), True, ["a"], "being recovered"),
            (cluster(ipmi("192.0.2.1", "", "ipaddr")), False, [], None),
            (cluster(ipmi("192.0.2.2", "", "ipaddr")), True, ["a"], "has not created it"),
        ]:
            s = site_of(machine("a", "192.0.2.1"), confirmed=confirmed)
            found = s.disagreements(cib, s.devices[0], proven)
            self.assertTrue(want in found[0] if want else not found, found)

    def test_correction_has_no_secret_and_no_other_parameter(self):
        s, cib = site_of(machine("a", "192.0.2.1", cipher=17)), cluster(ipmi("192.0.2.2"))
        s.complete_options(cib)
        patch = fencing.correction(cib, cib.own(s.devices[0]), s.devices[0])
        self.assertEqual({pair.get("name"): pair.get("value") for pair in patch.iter("nvpair")}, {
            "ip": "192.0.2.1", "ipport": "623", "lanplus": "1", "username": "fence", "cipher": "17",
            "password_script": "/etc/nova-evac/fencing/a-1-1-password"})

    def test_which_parameters_of_the_cluster_count(self):
        added = "".join(f'<nvpair id="{name}" name="{name}" value="{value}"/>' for name, value in
                        [("lanplus", 0), ("target", "0x82"), ("cipher", 3), ("passwd_script", "/old")])
        cib = cluster(ipmi("192.0.2.1").replace("</instance", added + "</instance"))
        for ip, confirmed, target in [("192.0.2.1", [], "0x82"), ("192.0.2.1", ["a"], None), ("192.0.2.2", [], None)]:
            s = site_of(machine("a", ip, cipher=17), confirmed=confirmed)
            s.complete_options(cib)
            got = [s.devices[0].options.get(name) for name in ("ip", "lanplus", "target", "cipher", "password_script")]
            self.assertEqual(got, [ip, "0", target, "17", None])

    def test_a_host_map_has_the_syntax_of_the_clusters_pacemaker(self):
        outlet = {"agent": "fence_apc_snmp", "ip": "192.0.2.8", "plug": "1:7"}
        for feature_set, host_map in [("3.20.1", r"a:1\:7"), ("3.20.5", "a:1:7")]:
            cib = cluster()
            cib.cib.set("crm_feature_set", feature_set)
            device = fencing.new_primitive(cib, site_of(machine("a", "192.0.2.1", levels=[[outlet]])).devices[1])
            self.assertEqual((cib.parameters(device)["pcmk_host_map"], cib.plugs(device)), (host_map, {"a": "1:7"}))

    def test_retries_agree_with_setup(self):
        outlet = {"agent": "fence_apc_snmp", "ip": "192.0.2.8", "plug": 7, "pcmk_off_retries": 20}
        for given, want in [(None, None), (20, "1"), (3, "3")]:
            s = site_of(machine("a", "192.0.2.1", levels=[[outlet]], pcmk_off_retries=given))
            s.complete_options(cluster())
            self.assertEqual([device.options.get("pcmk_off_retries") for device in s.devices], [want, "20"])

    def test_a_later_level_has_the_hook_from_the_start(self):
        outlets = [{"agent": "fence_apc_snmp", "ip": pdu, "plug": 7} for pdu in ("192.0.2.8", "192.0.2.9")]
        cib = cluster(ipmi("192.0.2.1"), '<fencing-level id="l" target="a" index="2" devices="ipmi-a,hook"/>')
        level, = fencing.new_levels(cib, "a", site_of(machine("a", "192.0.2.1", levels=[outlets])).devices)
        self.assertEqual((level.get("index"), level.get("devices")), ("3", "fence-a-2-1,fence-a-2-2,hook"))

    def test_refusals(self):
        for given, why in [({"password": ""}, "no nova_evac_bmc_password"), ({"password": "a\nb"}, "line break"),
                           ({"agent": "../x"}, "needs an agent"), ({"community": "private"}, "SNMPv3"),
                           ({"levels": [{"agent": "fence_apc"}]}, "list of lists")]:
            s = site_of(machine("a", "192.0.2.1", **given), machine("b", "192.0.2.2"))
            self.assertIn(why, s.problems[0]["text"])
            self.assertEqual([device.node for device in s.devices], ["b"])

    def test_a_slow_bmc(self):
        longer = '<nvpair name="stonith-timeout" value="2min"/>'
        for seconds, options, properties, is_slow in [
            ([2], {}, "", False), ([14, 14], {}, "", True), ([14, 2], {}, "", False),
            ([14], {"pcmk_off_timeout": "120s"}, "", False), ([14], {}, longer, False),
        ]:
            s, answers = site_of(machine("a", "192.0.2.1", **options)), [fencing.bmc.Status(seconds=n) for n in seconds]
            with mock.patch.object(fencing.bmc, "status", side_effect=answers), mock.patch.object(fencing.bmc, "run"):
                found = s.try_device(cluster(records=properties), s.devices[0])
            self.assertTrue("cipher" in found["text"] and found["is_tolerable"] if is_slow else not found, found)

    def test_a_machine_without_a_device(self):
        for device, count in [("", 1), (ipmi("192.0.2.1"), 0), ('<primitive class="stonith" type="fence_sbd"/>', 0)]:
            s = site_of(machine("a", ""))
            s.find_unfenceable(cluster(device))
            self.assertEqual(len(s.problems), count, device)


class Duplicates(unittest.TestCase):
    NAMES = {"bmc-a": {"192.0.2.1", "2001:db8::1"}}
    REMOTE = '<primitive id="a" type="remote"/>'

    def problems(self, *machines, cib=""):
        s, found = site_of(*machines), cluster(cib)
        with mock.patch.object(fencing.bmc, "addresses", lambda host: self.NAMES.get(host, {host})), \
                mock.patch.object(fencing, "read_any", return_value=found.cib), \
                mock.patch.object(s, "with_agents", return_value=[]):
            s.try_all()
        self.assertFalse(any(p["is_tolerable"] for p in s.problems))
        return [p["text"] for p in s.problems]

    def test_two_nodes_must_not_switch_one_machine(self):
        outlet, guest = {"agent": "fence_apc", "ip": "192.0.2.8", "plug": 7}, {"agent": "fence_xvm", "plug": "vm"}
        for a, b in [
            (machine("a", "192.0.2.1"), machine("b", "192.0.2.1", ipport=623)),
            (machine("a", "BMC-A"), machine("b", "192.0.2.1")),
            (machine("a", "192.0.2.1", plug=1), machine("b", "192.0.2.1", agent="fence_idrac", plug=2)),
            (machine("a", "192.0.2.1", levels=[[outlet]]), machine("b", "192.0.2.2", levels=[[outlet]])),
            (machine("a", "192.0.2.1", levels=[[guest]]), machine("b", "192.0.2.2", levels=[[guest]])),
        ]:
            with self.subTest(a):
                only, = self.problems(a, b)
                self.assertRegex(only, "^b: .* of b .* is also .* of a ")

    def test_one_device_may_serve_many_nodes(self):
        for agent, name, values in [
            ("fence_bladecenter", "plug", [1, 2]), ("fence_apc", "port", [1, 2]), ("fence_virsh", "plug", "ab"),
            ("fence_ipmilan", "target", ["0x82", "0x84"]), ("fence_ipmilan", "ipport", [6230, 6231]),
            ("fence_redfish", "systems_uri", ["/1", "/2"]), ("fence_apc_snmp", "switch", [1, 2]),
        ]:
            machines = [machine(node, "192.0.2.1", agent=agent, **{name: value}) for node, value in zip("ab", values)]
            self.assertEqual(self.problems(*machines), [], agent)
        guest = {"agent": "fence_kubevirt", "plug": "vm"}
        for a, b in [[{"agent": "fence_kdump"}] * 2, [{**guest, "namespace": name} for name in "ab"]]:
            self.assertEqual(self.problems(machine("a", "", levels=[[a]]), machine("b", "", levels=[[b]])), [])

    def test_the_devices_of_the_cluster_count(self):
        copied = machine("b", "192.0.2.1")
        for machines, cib in [([copied], self.REMOTE + ipmi("192.0.2.1")),
                              ([machine("a", ""), copied], ipmi("bmc-a", "by hand", "ipaddr"))]:
            only, = self.problems(*machines, cib=cib)
            self.assertIn("is also the fence device ipmi-a of a", only)

    def test_a_device_that_is_corrected_or_unused_does_not_count(self):
        successor = machine("b", "192.0.2.1")
        self.assertEqual(self.problems(machine("a", "192.0.2.2"), successor, cib=self.REMOTE + ipmi("192.0.2.1")), [])
        self.assertEqual(self.problems(successor, cib=ipmi("192.0.2.1")), [])

    def test_a_target_that_only_the_cluster_has_tells_blades_apart(self):
        bridged = ipmi("192.0.2.1").replace("</instance", '<nvpair id="t" name="target" value="0x82"/></instance')
        self.assertEqual(self.problems(machine("a", "192.0.2.1"), machine("b", "192.0.2.1"), cib=bridged), [])


class Sparing(unittest.TestCase):
    """setup has put its agents before the power devices."""
    AGENTS = "".join(f"""<primitive id="{name}" class="stonith" type="fence_nova_{name.rstrip('2')}">
        <instance_attributes><nvpair name="pcmk_host_list" value="a"/></instance_attributes></primitive>"""
                     for name in ("patience", "rejoin", "rejoin2"))
    REMOTE = ["patience", "ipmi-a,hook", "fence-a-2-1,hook"]
    MEMBER = ["rejoin,ipmi-a,hook", "rejoin2,fence-a-2-1,hook"]

    def cluster(self, levels):
        rows = enumerate(zip(["fl-ipmi-a", "fl-fence-a-2-1", "fl-a-3"], levels), start=1)
        return cluster(ipmi("192.0.2.1") + self.AGENTS, "".join(
            f'<fencing-level id="{name}" target="a" index="{n}" devices="{devices}"/>' for n, (name, devices) in rows))

    def test_the_agents_are_no_devices_of_the_operator(self):
        self.assertEqual(self.cluster(self.MEMBER).foreign("a"), [])

    def test_new_levels(self):
        outlet = {"agent": "fence_apc_snmp", "ip": "192.0.2.8", "plug": 7}
        for levels, outlets, want in [
            (self.REMOTE, 1, []),
            (self.MEMBER, 1, []),
            (self.REMOTE[:2], 1, [("fl-fence-a-2-1.2", "3", "fence-a-2-1,hook")]),
            (self.MEMBER, 2, [("fl-fence-a-2-1", "2", "rejoin2,fence-a-2-2,fence-a-2-1,hook")]),
        ]:
            with self.subTest(levels=levels, outlets=outlets):
                devices = site_of(machine("a", "192.0.2.1", levels=[[outlet] * outlets])).devices
                got = fencing.new_levels(self.cluster(levels), "a", devices)
                self.assertEqual([(level.get("id"), level.get("index"), level.get("devices")) for level in got], want)


class Uninstallation(unittest.TestCase):
    def test_whether_the_cluster_has_anything_of_nova_evac(self):
        for inside, want in [
            ('<primitive type="remote"/><acl_role id="own"/>', False), ('<acl_role id="nova-evac-acl-read"/>', True),
            ('<group><primitive type="nova-evacuate"/></group>', True), ('<primitive type="fence_nova_evac"/>', True),
            ('<alert path="/usr/sbin/nova-evac"/>', True), ('<alert path="/usr/sbin/mail"/>', False),
        ]:
            self.assertEqual(cluster_info.has_nova_evac(fromstring(f"<configuration>{inside}</configuration>")), want)

    def test_only_the_devices_of_the_collection_are_deleted(self):
        levels = '<fencing-level id="l1" devices="ipmi-a"/><fencing-level id="l2" devices="pdu"/>'
        for description, want in [(fencing.OWN_DEVICE, ["//fencing-level[@id='l1']", "//primitive[@id='ipmi-a']"]),
                                  ("by hand", [])]:
            config = cluster(ipmi("192.0.2.1", description), levels).cib.find("configuration")
            self.assertEqual([command[-1] for command in cluster_info.remove_devices(config)], want)


class Filters(unittest.TestCase):
    CONF = "nodelist {\n    node {\n        name: a\n        nodeid: 4\n        ring0_addr: 192.0.2.1\n    }\n}\n"

    def test_a_node_comes_and_goes(self):
        grown = site.with_corosync_node(self.CONF, "b", "192.0.2.2")
        self.assertEqual(site.corosync_nodes(grown)["b"], {"name": "b", "nodeid": "5", "ring0_addr": "192.0.2.2"})
        self.assertEqual(site.with_corosync_node(grown, "b", "192.0.2.2"), grown)
        self.assertEqual(site.without_corosync_node(grown, "b"), self.CONF)

    def test_a_new_node_has_the_links_of_the_cluster(self):
        self.assertNotIn("ring1", site.with_corosync_node(self.CONF, "b", "192.0.2.2", "198.51.100.2"))
        conf = self.CONF.replace("nodeid", "ring1_addr: 198.51.100.1\nnodeid")
        grown = site.with_corosync_node(conf, "b", "192.0.2.2", "198.51.100.2")
        self.assertEqual(site.corosync_nodes(grown)["b"]["ring1_addr"], "198.51.100.2")
        self.assertEqual(site.with_corosync_node(grown, "b", "192.0.2.2", "198.51.100.2"), grown)
        self.assertEqual(site.without_corosync_node(grown, "b"), conf)
        for second, why in [("", "needs a nova_evac_second_address"), ("198.51.100.9", "has the address 198.51.100.2")]:
            with self.assertRaisesRegex(AnsibleFilterError, why):
                site.with_corosync_node(grown, "b", "192.0.2.2", second)

    def test_what_corosync_could_not_reload(self):
        for conf, address in [(self.CONF, "192.0.2.9"), (self.CONF + "quorum {\n  two_node: 1\n}\n", "192.0.2.1"),
                              (self.CONF.replace("nodeid", "ring2_addr: x\nnodeid"), "192.0.2.1")]:
            with self.assertRaises(AnsibleFilterError):
                site.with_corosync_node(conf, "a", address)

    def test_a_parameter_without_a_value_is_unset(self):
        parameters = {"reserve": None, "refence": False, "max-in-flight": 8}
        self.assertEqual(site.set_options(parameters),
                         ["--set=reserve=", "--set=refence=False", "--set=max-in-flight=8"])
        self.assertEqual(program.as_stored(parameters), {"refence": "False", "max_in_flight": "8"})

    def test_the_preflight_joins_rules_as_setup_does(self):
        stored = program.as_stored({"instance_rules": "leave name:a*,\r\n  leave tag:b\nevacuate all\n"})
        self.assertEqual(stored, {"instance_rules": "leave name:a*, leave tag:b, evacuate all"})

    def test_unknown_variables(self):
        known = ["nova_evac_bmc", "nova_evac_bmc_username", "nova_evac_parameters"]
        found = site.unknown_variables(["nova_evac_bmc", "nova_evac_bmc_user", "nova_evac_parameter", "other"], known)
        self.assertEqual([text.split()[-1] for text in found], ["nova_evac_bmc_username?", "nova_evac_parameters?"])

    def test_no_wild_guess(self):
        known = ["nova_evac_absence_timeout", "nova_evac_api_timeout"]
        for name, end in [("silence_timeout", "docs/network.md."), ("silent_timeout", "docs/network.md."),
                          ("patience_timeout", "effect."), ("fence_timeout", "effect."), ("timeout", "effect."),
                          ("absense_timeout", "nova_evac_absence_timeout?")]:
            self.assertEqual(site.unknown_variables(["nova_evac_" + name], known)[0].split()[-1], end, name)


class Supervisors(unittest.TestCase):
    def test_whether_the_site_exists_and_what_it_has_set(self):
        def primitive(agent, name="instance_monitor"):
            return (f'<primitive type="{agent}"><instance_attributes><nvpair name="{name}" value="yes"/>'
                    '</instance_attributes></primitive>')

        for resources, *want in [
            (primitive("remote"), False, False, ""),
            (primitive("nova-evacuate", "refence"), True, False, ""),
            (f'<clone>{primitive("nova-evacuate")}</clone>', True, False, "yes"),
            (f'<clone><group>{primitive("NovaEvacuate")}</group></clone>', True, True, "yes"),
        ]:
            config = fromstring(f"<configuration><resources>{resources}</resources></configuration>")
            got = [bool(supervisors(config)), has_older_name(config), parameter(config, "instance_monitor")]
            self.assertEqual(got, want, resources)


unittest.main()
