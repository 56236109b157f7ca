---
# How kolla-ansible derives the two switches if a site does not set them (its group_vars/all).
enable_masakari: false
enable_masakari_hostmonitor: "{{ enable_masakari }}"
enable_hacluster: "{{ enable_masakari_hostmonitor }}"
