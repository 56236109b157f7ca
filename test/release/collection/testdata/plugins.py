"""The decisions of the collection's plugins."""
import unittest
from xml.etree.ElementTree import fromstring

from ansible.errors import AnsibleFilterError
from ansible_collections.nova_evac.ha.plugins.filter import site
from ansible_collections.nova_evac.ha.plugins.module_utils.cib import OWN_DEVICE, has_older_name, parameter, supervisors
from ansible_collections.nova_evac.ha.plugins.modules import cluster_info, fencing, program


def machine(levels=(), **bmc):
    return {"node": "a", "levels": list(levels),
            "bmc": {"agent": "fence_ipmilan", "ip": "192.0.2.1", "ipport": "", "username": "fence", "password": "pw",
                    **bmc}}


class Devices(unittest.TestCase):
    def test_refusals(self):
        for given, why in [({"password": ""}, "no nova_evac_bmc_password"), ({"password": "a\nb"}, "line break"),
                           ({"agent": "../x"}, "needs an agent"), ({"community": "private"}, "SNMPv3"),
                           ({"levels": [{"agent": "fence_apc"}]}, "list of lists")]:
            with self.assertRaisesRegex(fencing.Failure, why):
                fencing.devices_of(machine(**given))

    def test_a_secret_is_no_option(self):
        outlet = {"agent": "fence_apc_snmp", "plug": 7, "snmp_priv_passwd": "other\n"}
        bmc, outlet = fencing.devices_of(machine(levels=[[outlet]], lanplus=True))
        self.assertEqual(bmc["options"], {"ip": "192.0.2.1", "username": "fence", "lanplus": "1"})
        self.assertEqual((bmc["secrets"], bmc["scripts"]),
                         ({"password": "pw"}, {"password_script": "/etc/nova-evac/fencing/a-1-1-password"}))
        self.assertEqual((outlet["options"], outlet["secrets"]), ({"plug": "7"}, {"snmp_priv_passwd": "other"}))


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
        for description, want in [(OWN_DEVICE, ["//fencing-level[@id='l1']", "//primitive[@id='ipmi-a']"]),
                                  ("by hand", [])]:
            config = fromstring(f"""<configuration><resources><primitive id="ipmi-a" description="{description}"/>
                <primitive id="hook"/></resources><fencing-topology>{levels}</fencing-topology></configuration>""")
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
