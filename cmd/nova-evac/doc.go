// Command nova-evac recovers the instances of failed OpenStack compute hosts on other hosts. This package has flags,
// prompts, output and exit codes, and leaves decisions to those of pkg. The program's name selects its role:
//
//	nova-evac                                  the command line, with a file for each command
//	nova-evacuate, nova-evac-gate              the OCF agents
//	fence_nova_evac, _patience and _rejoin     the fence agents
//
// It also serves as Pacemaker's alert agent, and stands in for the older agents: NovaEvacuate, fence_compute and
// fence_evacuate.
package main
