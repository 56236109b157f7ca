---
# kolla-ansible settings for nova-evac. Install this file as /etc/kolla/globals.d/nova-evac.yml.
# It has not been used in a real deployment yet: see docs/deployments.md, "kolla-ansible".

# Masakari must not evacuate the same hosts. By default, disabling its host monitor would also
# disable the cluster.
enable_masakari_hostmonitor: false
enable_hacluster: true

# The image that you built with template-override.j2.
hacluster_pacemaker_image: registry.example.org/kolla/hacluster-pacemaker
hacluster_pacemaker_tag: nova-evac

# /etc/nova-evac holds the credentials, and /var/lib/nova-evac the undo files of 'nova-evac setup'.
# The conductor's nova.conf has the transport_url with which nova-evac purges a host's RPC queues.
hacluster_pacemaker_extra_volumes: "{{ hacluster_extra_volumes + nova_evac_volumes }}"
nova_evac_volumes:
  - /etc/nova-evac:/etc/nova-evac:ro
  - /etc/kolla/nova-conductor:/etc/kolla/nova-conductor:ro
  - nova_evac:/var/lib/nova-evac

# The program for the gate, on the compute hosts. A directory is mounted, so that an upgrade needs no
# restart of the container.
hacluster_pacemaker_remote_extra_volumes: "{{ hacluster_extra_volumes + ['/opt/nova-evac:/opt/nova-evac:ro'] }}"
