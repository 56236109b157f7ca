package record

// InstancesCommand returns the command that lists all instances of a host's entry in status.
func InstancesCommand(host string) string { return "nova-evac status " + host + " --instances" }

// IsPausedByOperator reports whether 'nova-evac hold' keeps the host's evacuation from continuing.
func (r Record) IsPausedByOperator() bool {
	return r.Unfinished() && r.OnHold() && r.Hold == HeldByOperator
}
