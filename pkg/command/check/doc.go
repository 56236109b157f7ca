// Package check determines whether the instances of a failed host would be recovered. It reports what is wrong with the
// cluster and the cloud, and how to fix it.
//
//	cluster, cloud, broker --Collector.Collect--> Facts --Findings--> []Finding
//
// Everything that is derived from the Facts is pure. A Finding has a Severity, and a Topic that scripts may rely on.
package check
