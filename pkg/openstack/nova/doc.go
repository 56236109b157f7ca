// Package nova is nova-evac's client for OpenStack Nova, and for the few calls it needs to Keystone, placement, Glance,
// Neutron, Cinder and Masakari. A file's prefix names the service, unless that is Nova.
//
//	Client's methods --> http_*.go --> gophercloud, with the token of keystone_*.go
//
// It makes no decisions. It only classifies each failure by whether Nova refused the request, never received it, or may
// still be processing it: see ErrRefused, ErrNotSent and ErrUnknownOutcome. As in the API, an instance is a Server, a
// host's nova-compute is a Service, and an evacuation record is a Migration.
//
// gophercloud handles authentication and transport. Evacuations depend on two guarantees that it does not give: a
// mutating request is sent exactly once (http_request.go), and an incomplete response is an error (http_response.go).
package nova
