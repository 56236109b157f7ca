// Package setup determines from a cluster's configuration and Nova's hosts which changes the cluster needs for
// nova-evac, and why.
//
//	Input --New--> Proposal --Script--> commands for crmsh or pcs
//	                        --Applier--> a Patch that is tested, and written with its undo file
//
//	State --PlanHostRemoval, PlanRemoval--> Removal --Applier.Remove--> stop the resources, then delete them
//	Input with a NewHost --New--> Proposal --Applier.AddHost--> connect to the host, then fence and protect it
//
// The plans are pure. A Proposal has Steps, each with its reason and its Changes. Whatever does not follow from the
// facts becomes a Problem for the operator, never a guess.
//
// The hook is configured only for nodes with a fencing level: for a node without one, Pacemaker would take the hook's
// success as proof that the host is off. For the same reason the hook and the levels stay in one transaction when a
// patch is split into batches.
package setup
