"""register.py add URL HOST... | remove: Masakari's entry in the catalogue, and one segment with these hosts."""
import sys
from typing import Any

import lab

cloud = lab.Cloud()


def call(method: str, base: str, path: str, body: object = None) -> Any:
    answer = cloud.call(method, path, body, mv=None, base=base)
    if answer.code >= 300:
        sys.exit(f'{method} {path}: {answer.code} {lab.msg(answer)}')
    return answer


def add(url: str, *hosts: str) -> None:
    service = call('POST', cloud.auth_url, '/services', {'service': {'type': 'instance-ha', 'name': 'masakari'}})
    call('POST', cloud.auth_url, '/endpoints', {'endpoint': {
        'service_id': service['service']['id'], 'interface': 'public', 'url': url, 'region_id': 'RegionOne'}})
    segment = call('POST', url, '/segments', {'segment': {
        'name': 'lab', 'service_type': 'COMPUTE', 'recovery_method': 'auto'}})
    for host in hosts:
        call('POST', url, f"/segments/{segment['segment']['uuid']}/hosts", {'host': {
            'name': host, 'type': 'COMPUTE', 'control_attributes': 'SSH'}})


def remove() -> None:
    for service in call('GET', cloud.auth_url, '/services?type=instance-ha')['services']:
        call('DELETE', cloud.auth_url, '/services/' + service['id'])


if sys.argv[1] == 'add':
    add(*sys.argv[2:])
else:
    remove()
