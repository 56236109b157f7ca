#!/bin/bash
# container.sh NAME IMAGE SETTING COMMAND OPTION... - runs a container under a unit, as kolla-ansible does. It replaces
# the container if an argument or the image has changed. The units have no order among each other.
set -euo pipefail
engine=$(cat /mnt/engine) name=$1 image=$2 command=$4 unit=kolla-$1-container.service
wanted=$({ "$engine" image inspect --format '{{.Id}}' "$image"; echo "$@"; } | md5sum | cut -c1-32)
shift 4
if [ "$("$engine" container inspect --format '{{.Config.Labels.wanted}}' "$name" 2>/dev/null)" != "$wanted" ]; then
    [ ! -e "/etc/systemd/system/$unit" ] || systemctl stop "$unit"
    "$engine" rm --force "$name"
    "$engine" create --name "$name" --label "wanted=$wanted" --network host --uts host --ipc host --log-driver none \
        --volume kolla_logs:/var/log/kolla "$@" "$image" \
        sh -c "ln -sf pacemaker-remoted /usr/sbin/pacemaker_remoted
            install -d -o hacluster -g haclient -m 2775 /var/log/kolla/hacluster; exec $command"
fi
cat >"/etc/systemd/system/$unit" <<END
[Unit]
After=network-online.target docker.service
Wants=network-online.target docker.service
[Service]
ExecStart=/usr/bin/$engine start --attach $name
ExecStop=/usr/bin/$engine stop --time 60 $name
Restart=always
RestartSec=12
SuccessExitStatus=143
[Install]
WantedBy=multi-user.target
END
systemctl --quiet enable --now "$unit"
