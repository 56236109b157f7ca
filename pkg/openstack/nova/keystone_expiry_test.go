package nova

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"
	"time"
)

func TestCredentialsExpiry(t *testing.T) {
	const (
		dated      = `"user": {"id": "u", "password_expires_at": "2027-01-02T03:04:05.000000"}`
		credential = dated + `, "application_credential": {"id": "c", "restricted": true}`
		user       = "/identity/v3/users/u"
	)
	date := time.Date(2027, 1, 2, 3, 4, 5, 0, time.UTC)
	for _, test := range []struct {
		name, token, path, answer string
		want                      time.Time
		fails                     bool
	}{
		{name: "a password without a date", token: `"user": {"id": "u", "password_expires_at": null}`},
		{"a password with one", dated, user, `{"user": {"options": {}}}`, date, false},
		{"an exempt user", dated, user, `{"user": {"options": {"ignore_password_expiry": true}}}`, time.Time{}, false},
		{"a user who cannot be read", dated, user, "", date, true},
		{"an application credential without a date", credential, user + "/application_credentials/c",
			`{"application_credential": {"expires_at": null}}`, time.Time{}, false},
		{"an application credential with one", credential, user + "/application_credentials/c",
			`{"application_credential": {"expires_at": "2027-01-03T03:04:05.000000"}}`, date.AddDate(0, 0, 1), false},
	} {
		t.Run(test.name, func(t *testing.T) {
			cloud := newCloud(t, func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path != test.path {
					t.Errorf("a request for %s", r.URL.Path)
				}
				if test.fails {
					fault(w, http.StatusForbidden, "error", "You are not authorized to perform the requested action.")
					return
				}
				says(test.answer)(w, r)
			})
			cloud.login = func(w http.ResponseWriter, _ *http.Request) {
				cloud.valid["token"] = true
				w.Header().Set("X-Subject-Token", "token")
				w.WriteHeader(http.StatusCreated)
				catalog, _ := json.Marshal(cloud.catalog())
				fmt.Fprintf(w, `{"token": {"catalog": %s, %s}}`, catalog, test.token)
			}
			got, err := cloud.client().CredentialsExpiry(t.Context())
			want := Expiry{At: test.want, ApplicationCredential: test.token == credential, UserID: "u"}
			if got != want || (err != nil) != test.fails {
				t.Errorf("%+v, %v; want %+v", got, err, want)
			}
		})
	}
}

func TestIsNewerThanFlamingo(t *testing.T) {
	for highest, want := range map[string]bool{"2.93": false, "2.100": false, "2.101": true} {
		cloud := newCloud(t, says(`{}`))
		cloud.max = highest
		if got, err := cloud.client().IsNewerThanFlamingo(t.Context()); got != want || err != nil {
			t.Errorf("%s: %v, %v", highest, got, err)
		}
	}
}
