#!/bin/bash
# record.sh FILE: how the real NovaEvacuate answers, FILE of openstack-resource-agents, while no host
# is to be evacuated: predecessor.txt, which TestItAnswersAsNovaEvacuateDid compares with ours. Needs
# the OCF shell functions of Debian's resource-agents; no cluster, no root.
set -euo pipefail
agent=$(realpath "$1"); cd "$(dirname "$0")"
work=$(mktemp -d); trap 'rm -rf "$work"' EXIT
for tool in attrd_updater fence_compute fence_evacuate; do printf '#!/bin/sh\n' >"$work/$tool"; chmod +x "$work/$tool"; done
while IFS='|' read -r name actions parameters; do
    [ -n "$name" ] || continue
    rm -f "$work"/*.active
    echo "== $name"
    echo "$actions|$parameters"
    for action in $actions; do
        code=0
        # shellcheck disable=SC2086
        env -i PATH="$work:$PATH" OCF_ROOT=/usr/lib/ocf HA_RSCTMP="$work" OCF_RESOURCE_INSTANCE=nova-evacuate HA_LOGFILE=/dev/null HA_LOGFACILITY=none \
            OCF_RESKEY_auth_url=http://keystone:5000/v3 OCF_RESKEY_username=admin OCF_RESKEY_password=secret OCF_RESKEY_tenant_name=admin \
            $parameters bash "$agent" "$action" >/dev/null 2>&1 || code=$?
        echo "$action: exit $code"
    done
done <<'CASES' >predecessor.txt
the life of a resource|monitor start monitor start monitor stop monitor stop|
what Pacemaker asks before it knows a resource|meta-data validate-all|
an action that is none|dance|
without an address|start monitor stop|OCF_RESKEY_auth_url=
without a user|start monitor stop|OCF_RESKEY_username=
without a password|start monitor stop|OCF_RESKEY_password=
without a project|start monitor stop|OCF_RESKEY_tenant_name=
an endpoint type that is none|start monitor stop|OCF_RESKEY_endpoint_type=sideways
an endpoint type|start monitor stop|OCF_RESKEY_endpoint_type=publicURL
every parameter of the field|start monitor stop|OCF_RESKEY_domain=localdomain OCF_RESKEY_region_name=RegionOne OCF_RESKEY_insecure=1 OCF_RESKEY_no_shared_storage=true OCF_RESKEY_verbose=1
a check of parameters that are wrong|validate-all|OCF_RESKEY_auth_url= OCF_RESKEY_endpoint_type=sideways
CASES
