# Alert rules for Prometheus. Each controller shows what it sees; the hosts on record are the same
# on all of them, so that the rules take the most of them.
# critical: wake somebody, who has to act now. warning: this can wait until the morning.
groups:
  - name: nova-evac
    rules:
      - alert: NovaEvacHostNotFenced
        expr: max by (host, node) (nova_evac_unfenced_host_instances{cause=~"fencing_failed|"}) >= 0
        labels:
          severity: critical
        annotations:
          summary: "the cluster could not cut the power of {{ $labels.host }}: {{ $value }} instances are on it"
          description: "Cut its power yourself, and check that it is off, then run on a controller: `stonith_admin --confirm={{ $labels.node }}`"
      - alert: NovaEvacHostLost
        expr: max by (host, cause) (nova_evac_unfenced_host_instances{cause!~"fencing_failed|"}) >= 0
        labels:
          severity: critical
        annotations:
          summary: "the cluster has lost {{ $labels.host }} ({{ $labels.cause }}), and nobody recovers its {{ $value }} instances"
          description: "On a controller, this says what to do: `nova-evac status {{ $labels.host }}`"
      - alert: NovaEvacUnprotected
        expr: max by (host, cause) (nova_evac_unprotected) > 0
        labels:
          severity: critical
        annotations:
          summary: "host {{ $labels.host }} would not be evacuated if it died: {{ $labels.cause }}"
          description: "`nova-evac status` on a controller says what is wrong, and what to do."
      # All else that a host may need a person for: it is held, on again, unknown to Nova, out of room.
      - alert: NovaEvacNeedsOperator
        expr: max by (host) (nova_evac_host_needs_operator) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.host }} or its instances need an operator"
          description: "On a controller, this says what to do: `nova-evac status {{ $labels.host }}`"
      # The next four name single causes. Where one needs an operator, NovaEvacNeedsOperator pages
      # for it. So they are warnings, and nobody is paged twice.
      - alert: NovaEvacHostHeld
        expr: max(nova_evac_hosts{phase="held"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} fenced hosts are held: their instances are down until the hold ends"
          description: "`nova-evac status` gives the reason for each."
      - alert: NovaEvacWaiting
        expr: max by (host) (nova_evac_host_waiting) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "the evacuation of {{ $labels.host }} has waited for ten minutes"
          description: "`nova-evac status {{ $labels.host }}` gives the reason."
      - alert: NovaEvacInstancesFail
        expr: max by (host) (nova_evac_host_instances{outcome="failed"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} instances of {{ $labels.host }} could not be evacuated, and are retried"
          description: "`nova-evac status {{ $labels.host }} --instances` gives Nova's reason for each."
      - alert: NovaEvacRecordUnreadable
        expr: max(nova_evac_hosts{phase="malformed"}) > 0
        labels:
          severity: warning
        annotations:
          summary: "a record cannot be read, and its host is not evacuated"
          description: "`nova-evac status` shows which, and what is wrong with it."
      # An instance that is certainly broken pages through NovaEvacNeedsOperator.
      - alert: NovaEvacInstancesSuspect
        expr: max by (host) (nova_evac_host_arrivals{state="suspect"}) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} instances that were evacuated from {{ $labels.host }} show no sign of life"
          description: "`nova-evac status {{ $labels.host }}` gives the evidence and the likely cause for each."
      - alert: NovaEvacSlow
        expr: time() - max by (host) (nova_evac_host_fenced_timestamp_seconds{phase=~"fenced|evacuating"}) > 3600
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.host }} was fenced more than an hour ago, and is not evacuated"
          description: "`nova-evac status {{ $labels.host }} --instances` names the instances that are left."
      - alert: NovaEvacUnhealthy
        expr: nova_evac_healthy == 0
        for: 5m # Pacemaker restarts it before
        labels:
          severity: critical
        annotations:
          summary: "the supervisor of {{ $labels.instance }} hangs"
          description: "Pacemaker has not cured it by a restart. Its log there says why: `journalctl -t nova-evac`"
      - alert: NovaEvacLoginRefused
        expr: nova_evac_degraded == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "Keystone refuses the login of the supervisor of {{ $labels.instance }}: it can evacuate nothing"
          description: "`nova-evac status` there says why. A password that was changed in its file is read again by itself."
      - alert: NovaEvacSupervisorGone
        expr: up{job="nova-evac"} == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "no supervisor answers on {{ $labels.instance }}"
          description: "`crm_mon` says whether the cluster runs nova-evacuate there."
  # Of `nova-evac check --output prometheus`, by node_exporter's collector of text files.
  - name: nova-evac-check
    rules:
      - alert: NovaEvacWouldFail
        expr: max by (check) (nova_evac_check_findings{severity="broken"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "a host that dies would not be evacuated, or harm may come of it: {{ $labels.check }}"
          description: "`nova-evac check` on a controller says what is wrong, and what to do."
      - alert: NovaEvacNoRoom
        expr: max by (host) (nova_evac_check_host_instances_without_room) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "if {{ $labels.host }} died now, {{ $value }} of its instances would find no room on other hosts"
          description: "`nova-evac check` says what is short, and `nova-evac plan {{ $labels.host }}` what would become of each."
      - alert: NovaEvacCheckOld
        expr: time() - max(nova_evac_check_timestamp_seconds) > 6 * 3600
        labels:
          severity: warning
        annotations:
          summary: "nova-evac check has not run for more than six hours on any controller"
          description: "`systemctl status nova-evac-check.timer` on the controllers says why."
