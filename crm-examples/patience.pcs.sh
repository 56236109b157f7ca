#!/bin/sh
# The pcs equivalent of patience.crm, which explains the settings. Run it after nova-evac.pcs.sh.
set -eu
cib=${1:-patience.xml}
pcs cluster cib "$cib"

if pcs -f "$cib" stonith config fence-patience >/dev/null 2>&1; then
    # Without silence_timeout, the device in level 1 gives the grace period.
    pcs -f "$cib" stonith update fence-patience silence_timeout= pcmk_off_timeout=120s
else
    pcs -f "$cib" stonith create fence-patience fence_nova_patience \
        pcmk_host_check=static-list pcmk_host_list="compute-1 compute-2 compute-3" \
        pcmk_action_limit=-1 pcmk_off_retries=1 pcmk_off_timeout=120s op monitor interval=60s timeout=20s \
        meta resource-stickiness=1
    for host in compute-1 compute-2 compute-3; do
        # The device is alone in level 1, and the previous level 1 becomes level 2.
        pcs -f "$cib" stonith level delete 1 target "$host"
        pcs -f "$cib" stonith level add 1 "$host" fence-patience --force
        pcs -f "$cib" stonith level add 2 "$host" "ipmi-$host" fence-nova --force
    done
fi

for host in compute-1 compute-2 compute-3; do
    # failure-timeout is how long Pacemaker remembers which hosts became unreachable together.
    pcs -f "$cib" resource meta "$host" failure-timeout=300s
done

crm_verify --xml-file "$cib" --verbose
pcs cluster cib-push "$cib"
