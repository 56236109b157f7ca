// Package command is the folder of what an operator runs, and that ends when it has its answer.
//
//	setup                    configures the cluster
//	check, plan, rehearsal   say beforehand what a failure would do
//	maintenance, drain       take a host out of service
//	report                   says afterwards what has happened
//	playbook                 takes steps for the Ansible playbooks
//
// A finding is a result of check. A forecast predicts Nova's scheduler, whereas a rehearsal runs the supervisors on a
// copy of the cloud. A drain empties a running host by live migration, and never evacuates it.
package command
