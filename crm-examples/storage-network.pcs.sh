#!/bin/sh
# The pcs equivalent of storage-network.crm, which explains the settings. Run it after
# nova-evac.pcs.sh, and tell the supervisors the name of its attribute:
#   pcs resource update nova-evacuate health_attributes=storage
set -eu
cib=${1:-storage-network.xml}
pcs cluster cib "$cib"

pcs -f "$cib" resource create storage-network ocf:pacemaker:ping \
    name=storage host_list="198.51.100.1 198.51.100.2 198.51.100.3" attempts=2 timeout=2 dampen=480h \
    op start timeout=60s on-fail=ignore op stop timeout=20s on-fail=ignore \
    op monitor interval=10s timeout=60s on-fail=ignore
pcs -f "$cib" resource clone storage-network

# Omit this constraint if the controllers are compute hosts, too.
case $(pcs --version) in
0.9.* | 0.10.* | 0.11.*) set -- '#kind' ne remote ;; # these versions need a rule as separate arguments
*) set -- '#kind ne remote' ;;
esac
pcs -f "$cib" constraint location storage-network-clone rule resource-discovery=never score=-INFINITY "$@"

crm_verify --xml-file "$cib" --verbose
pcs cluster cib-push "$cib"
