package status

// NoNetwork: Neutron has the host's layer-2 agents as dead, and those of other hosts as alive.
const NoNetwork Cause = "no_network"
