#!/bin/bash
# container.sh NAME IMAGE SETTING COMMAND OPTION... - runs a container under a unit, as kolla-ansible does. It replaces
# the container if an argument or the image has changed. The units have no order among each other.
set -euo pipefail
name=$1 image=$2 command=$4 unit=kolla-$1-container.service
wanted=$({ podman image inspect --format '{{.Id}}' "$image"; echo "$@"; } | md5sum | cut -c1-32)
shift 4
if [ "$(podman container inspect --format '{{.Config.Labels.wanted}}' "$name" 2>/dev/null)" != "$wanted" ]; then
    [ ! -e "/etc/systemd/system/$unit" ] || systemctl stop "$unit"
    podman rm --force --ignore "$name"
    podman create --name "$name" --label "wanted=$wanted" --network host --uts host --ipc host --log-driver none \
        --volume kolla_logs:/var/log/kolla "$@" "$image" \
        sh -c "install -d -o hacluster -g haclient -m 2775 /var/log/kolla/hacluster; exec $command"
fi
cat >"/etc/systemd/system/$unit" <<END
[Unit]
After=network-online.target
Wants=network-online.target
[Service]
ExecStart=/usr/bin/podman start --attach $name
ExecStop=/usr/bin/podman stop --time 60 $name
Restart=always
RestartSec=12
SuccessExitStatus=143
[Install]
WantedBy=multi-user.target
END
systemctl --quiet enable --now "$unit"
