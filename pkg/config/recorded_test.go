package config

import (
	"testing"

	"github.com/nova-evac/nova-evac/test/support/recorded"
)

func TestEveryPacemakerGivesTheResourcesParameters(t *testing.T) {
	recorded.Each(t, func(t *testing.T, answer func(string) recorded.Answer) {
		got := FromResource(configuration(t, string(answer("resource").Out)), t.TempDir())
		if len(got.Unreadable) > 0 || got.Parameters["username"] != "admin" || got.Parameters["auth_url"] != "http://10.77.0.250:5000/v3" {
			t.Errorf("%v", got)
		}
	})
}
