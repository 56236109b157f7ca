package nova

import (
	"crypto/tls"
	"maps"
	"slices"
	"sync"

	"github.com/nova-evac/nova-evac/pkg/util/tlsexpiry"
)

// certificateLog has the certificates of the last connection to each server, by its address.
type certificateLog struct {
	mu   sync.Mutex
	uses map[string][]tlsexpiry.Use
}

// note takes the state of a connection to server, which is nil without TLS. config is the client's.
func (l *certificateLog) note(server string, state *tls.ConnectionState, config *tls.Config) {
	if state == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.uses[server] = append(tlsexpiry.Verified(server, state.VerifiedChains), tlsexpiry.Presented(server, config)...)
}

// Certificates returns those on which the APIs depend that have responded since the credentials were last loaded, in the
// order of their addresses. It sends no request.
func (c *Client) Certificates() (all []tlsexpiry.Use) {
	l := c.access.Load().certificates
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, server := range slices.Sorted(maps.Keys(l.uses)) {
		all = append(all, l.uses[server]...)
	}
	return all
}
