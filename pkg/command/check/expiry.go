package check

import (
	"cmp"
	"time"
)

// expiryNotice is how long before their end expiring credentials and certificates are a warning.
const expiryNotice = 30 * 24 * time.Hour

// isOnlyTheOperators reports whether no agent uses the account, while some use another one of all.
func (a Credentials) isOnlyTheOperators(all []Credentials) bool {
	return a.Resources == "" && len(all) > 1
}

// checkExpiry reports the credentials that Keystone will stop accepting.
func (ck *checker) checkExpiry(accounts []Credentials, now time.Time) {
	for _, a := range accounts {
		if a.isOnlyTheOperators(accounts) {
			continue
		}
		if a.ExpiryErr != nil && a.Expiry.At.IsZero() {
			ck.add(Hint, Login, cmp.Or(a.Resources, "you"),
				"It is unknown when the credentials expire: "+oneLine(a.ExpiryErr), "")
		}
		if !a.Expiry.At.After(now) { // a date that has passed is not enforced, or the login fails
			continue
		}
		severity := Hint
		if a.Expiry.At.Sub(now) < expiryNotice {
			severity = Warning
		}
		what, remedy := "password", "exempt the user: openstack user set --ignore-password-expiry "+a.Expiry.UserID
		if a.Expiry.ApplicationCredential {
			what, remedy = "application credential", "replace it with one that does not expire"
		}
		ck.add(severity, Login, cmp.Or(a.Resources, "you"),
			"The "+what+" expires at "+a.Expiry.At.UTC().Format(time.RFC3339)+": from then on, no host is evacuated",
			remedy)
	}
}
