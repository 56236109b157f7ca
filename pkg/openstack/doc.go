// Package openstack is the folder of the access to the cloud and its hosts.
//
//	nova               the APIs: what Nova believes
//	history            what follows from Nova's answers, and what they cannot prove
//	broker             RabbitMQ: the requests that wait for a host
//	instancemonitor    libvirt on each host: what really runs
//
// An instance is a row in Nova's database, and a guest is what runs on a host. An instance can have no guest, or two. A
// purge discards the requests in a host's queue.
package openstack
