"""Makes and shows what the real guests need in Nova, Neutron and Cinder: see guest.sh."""
import json
import os
import sys
import time

import disks
import lab

FLAVOR = 'guest'
LINUX = {'flavor': 'linux', 'imageRef': '22222222-2222-2222-2222-222222222222'}     # see stub.py
cloud = lab.Cloud()


def call(service, method, path, body=None):
    answer = cloud.call(method, path, body, mv='2.93' if service == 'compute' else None, base=cloud.catalog[service])
    if answer.code >= 300:
        sys.exit('%s %s: %s %s' % (method, path, answer.code, lab.msg(answer)))
    return answer


def neutron_create(kind, **what):
    return call('network', 'POST', '/v2.0/%ss' % kind.replace('_', '-'), {kind: what})[kind]['id']


def network():
    id = neutron_create('network', name='lab', **{'provider:network_type': 'flat', 'provider:physical_network': 'lab'})
    neutron_create('subnet', network_id=id, ip_version=4, cidr='10.99.0.0/24', enable_dhcp=False)
    group = call('network', 'GET', '/v2.0/security-groups?project_id=' + cloud.project_id)['security_groups'][0]
    neutron_create('security_group_rule', security_group_id=group['id'], direction='ingress', protocol='icmp')


def prepare(*hosts):
    """Leaves Nova with these hosts alone, and waits until they can take guests."""
    for service in call('compute', 'GET', '/os-services?binary=nova-compute')['services']:
        if service['host'] not in hosts:
            call('compute', 'DELETE', '/os-services/' + service['id'])
    for flavor, ram in (FLAVOR, 32), (LINUX['flavor'], 128):
        call('compute', 'POST', '/flavors', {'flavor': {'id': flavor, 'name': flavor, 'vcpus': 1, 'ram': ram, 'disk': 1}})

    def ready():
        # From 2.88 on this request asks each nova-compute for its uptime, and hangs if one is away.
        listed = cloud.call('GET', '/os-hypervisors/detail', mv='2.53')['hypervisors']
        return set(hosts) <= {h['hypervisor_hostname'] for h in listed if h['hypervisor_type'] == 'QEMU' and h['state'] == 'up'}
    cloud.wait(ready, 300)
    if os.path.isdir(disks.GUESTS + '/cinder'):
        cloud.wait(lambda: call('volumev3', 'GET', '/scheduler-stats/get_pools')['pools'], 300)


def make_port(name):
    """The last byte of its MAC address tells the guest its IP address, and the one before whether it is deaf
    (image/net.c)."""
    number = 10 + len(call('network', 'GET', '/v2.0/ports')['ports'])    # Nova deletes no port that it was given
    network = call('network', 'GET', '/v2.0/networks')['networks'][0]['id']
    address = '10.99.0.%d' % number
    mac = 'fa:16:3e:00:%02x:%02x' % (name.endswith('deaf'), number)
    return address, neutron_create('port', name=name, network_id=network, mac_address=mac, fixed_ips=[{'ip_address': address}])


def make_volume(name):
    import rbd
    id = call('volumev3', 'POST', '/volumes', {'volume': {'name': name, 'size': 1}})['volume']['id']
    cloud.wait(lambda: call('volumev3', 'GET', '/volumes/' + id)['volume']['status'] == 'available', 120)
    # The stub of Glance is not complete enough for Cinder to copy the image.
    with disks.pool() as vms, rbd.Image(vms, 'volume-' + id) as volume, open(os.environ['LAB_IMAGE'], 'rb') as image:
        volume.write(image.read(), 0)
    call('volumev3', 'POST', f'/volumes/{id}/action', {'os-set_bootable': {'bootable': True}})
    return id


def apart_group():
    for group in call('compute', 'GET', '/os-server-groups')['server_groups']:
        if group['name'] == 'apart':
            return group['id']
    body = {'server_group': {'name': 'apart', 'policy': 'anti-affinity'}}
    return call('compute', 'POST', '/os-server-groups', body)['server_group']['id']


def request_boot(host, name):
    guest, options = {'name': name}, dict(LINUX) if name.startswith('linux') else {'flavor': FLAVOR}
    if os.path.isdir(disks.GUESTS + '/ovn'):
        guest['address'], guest['port'] = make_port(name)
        options['networks'] = [{'port': guest['port']}]
    if name.startswith('volume'):
        guest['volume'] = make_volume(name)
        options.update(imageRef=lab.IMAGE_ID if name.endswith('with-image') else '', block_device_mapping_v2=[{
            'boot_index': 0, 'uuid': guest['volume'], 'source_type': 'volume', 'destination_type': 'volume',
            'delete_on_termination': True}])
    if name.startswith('apart'):
        options['hints'] = {'group': apart_group()}
    answer = cloud.boot(name, None if host == 'any' else host, **options)
    if answer.code != 202:
        sys.exit('%s: %s %s' % (name, answer.code, lab.msg(answer)))
    return guest | {'id': answer['server']['id']}


def is_active(guest):
    server = cloud.server(guest['id'])
    if server['status'] == 'ERROR':
        sys.exit('%s: %s' % (guest['name'], server.get('fault')))
    return server['status'] == 'ACTIVE'


def boot(host, *names):
    guests = [request_boot(host, name) for name in names]
    for guest in guests:
        cloud.wait(lambda: is_active(guest), 300, every=0.5)
    print(json.dumps(guests))


def show():
    found = disks.read_all()
    for server in sorted(cloud.servers()['servers'], key=lambda s: s['name']):
        print(server['name'], server['id'], lab.brief(server))
        ids = [server['id']] + [v['id'] for v in server['os-extended-volumes:volumes_attached']]
        for disk in (d for d in found if d['id'] in ids):
            print('    disk in %s%s' % (disk['store'], ': TWO WRITERS' if disk['two_writers'] else ''))
            for b in disk['boots']:
                first, last = (time.strftime('%T', time.localtime(b[k])) for k in ('first', 'last'))
                print(f"        {b['host']} wrote from {first} to {last}, with {b['errors']} errors")


if __name__ == '__main__':
    {'network': network, 'prepare': prepare, 'boot': boot, 'show': show}[sys.argv[1]](*sys.argv[2:])
