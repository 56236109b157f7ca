package check

import (
	"cmp"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/util/tlsexpiry"
)

// checkCertificates warns of the certificates that we verify or present, and whose renewal is overdue.
func (ck *checker) checkCertificates(f Facts) {
	if f.Cloud != nil {
		var uses []tlsexpiry.Use
		for _, a := range f.Cloud.Accounts {
			if !a.isOnlyTheOperators(f.Cloud.Accounts) {
				uses = append(uses, a.Certificates...)
			}
		}
		ck.addExpiring(uses, f.Now, "api", "no host is evacuated", "the files of cert and key")
	}
	if f.Queues != nil {
		var uses []tlsexpiry.Use
		for _, r := range f.Queues.Brokers {
			uses = append(uses, r.Certificates...)
		}
		ck.addExpiring(uses, f.Now, "rabbitmq", "RPC queues may not be purged", "ssl_cert_file and ssl_key_file")
	}
	ck.addExpiring(f.Webhook.Certificates, f.Now, "webhook", "no event is delivered", "")
}

// noticeFor returns how long before its expiry a certificate is reported. ACME clients renew one with a third of its
// lifetime left, which may be less than expiryNotice.
func noticeFor(use tlsexpiry.Use) time.Duration {
	return min(expiryNotice, use.NotAfter.Sub(use.NotBefore)/4)
}

// addExpiring adds one finding for each certificate that expires soon, however many servers depend on it. harm is what
// its expiry causes, and ourFiles says where a client certificate is.
func (ck *checker) addExpiring(uses []tlsexpiry.Use, now time.Time, about, harm, ourFiles string) {
	for n, use := range uses {
		isSame := func(other tlsexpiry.Use) bool { return other.IsOurs == use.IsOurs && other.Equal(use.Certificate) }
		if use.NotAfter.Sub(now) >= noticeFor(use) || slices.ContainsFunc(uses[:n], isSame) {
			continue
		}
		var servers []string
		for _, other := range uses {
			if isSame(other) && !slices.Contains(servers, other.Server) {
				servers = append(servers, other.Server)
			}
		}
		what, remedy := "The certificate of ", "renew it there"
		switch {
		case use.IsOurs:
			what, remedy = "The client certificate for ", "renew it, and replace "+ourFiles+" on every controller"
		case use.IsCA:
			what = "The CA certificate (" + cmp.Or(use.Subject.CommonName, "unnamed") + ") of "
			remedy = "renew it on the server, and in the file of trusted CAs on every controller"
		}
		end := " expires at "
		if use.NotAfter.Before(now) {
			end = " has expired at "
		}
		ck.add(Warning, Certificates, about,
			what+abridged(servers)+end+use.NotAfter.UTC().Format(time.RFC3339)+": from then on, "+harm, remedy)
	}
}
