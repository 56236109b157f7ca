#!/bin/sh
# The pcs equivalent of patience.crm, which explains the settings. Run it after nova-evac.pcs.sh.
set -eu
cib=${1:-patience.xml}
pcs cluster cib "$cib"

# Without silence_timeout, the device in level 1 gives the grace period.
pcs -f "$cib" stonith update fence-patience silence_timeout= pcmk_off_timeout=120s

for host in compute-1 compute-2 compute-3; do
    # failure-timeout is how long Pacemaker remembers which hosts became unreachable together.
    pcs -f "$cib" resource meta "$host" failure-timeout=300s
done

crm_verify --xml-file "$cib" --verbose
pcs cluster cib-push "$cib"
