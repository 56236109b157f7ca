package nova

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"
	"time"
)

// issueTokens makes Keystone state the lifetime of its tokens, by a clock that is years behind.
func (c *cloud) issueTokens(lifetime time.Duration) {
	issued := time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)
	c.login = func(w http.ResponseWriter, _ *http.Request) {
		token := fmt.Sprintf("token-%d", c.logins)
		c.valid[token] = true
		w.Header().Set("X-Subject-Token", token)
		w.WriteHeader(http.StatusCreated)
		_ = json.NewEncoder(w).Encode(map[string]any{"token": map[string]any{
			"catalog": c.catalog(), "issued_at": issued, "expires_at": issued.Add(lifetime)}})
	}
}

// evacuateAfter ages the client's token, evacuates an instance as the engine does, and returns the token that Nova got.
func (c *cloud) evacuateAfter(client *Client, age time.Duration) string {
	c.t.Helper()
	if s := client.session.Load(); s != nil && !s.halfLife.IsZero() {
		s.halfLife = s.halfLife.Add(-age)
	}
	if err := client.Ready(c.t.Context()); err != nil {
		c.t.Fatal(err)
	}
	if err := client.Evacuate(c.t.Context(), "a", ""); err != nil {
		c.t.Fatal(err)
	}
	sent := c.sent()
	return sent[len(sent)-1].token
}

func TestReadyReplacesATokenPastItsHalfLife(t *testing.T) {
	cloud := newCloud(t, says(`{}`))
	cloud.issueTokens(100 * time.Hour)
	client := cloud.client()
	for _, step := range []struct {
		age  time.Duration
		want string
	}{{0, "token-1"}, {49 * time.Hour, "token-1"}, {2 * time.Hour, "token-2"}, {0, "token-2"}} {
		if got := cloud.evacuateAfter(client, step.age); got != step.want {
			t.Errorf("%s later: %s, want %s", step.age, got, step.want)
		}
	}
}

func TestReadyKeepsATokenWithoutALifetime(t *testing.T) {
	cloud := newCloud(t, says(`{}`))
	client := cloud.client()
	cloud.evacuateAfter(client, 0)
	if got := cloud.evacuateAfter(client, 0); got != "token-1" {
		t.Error(got)
	}
}

func TestReadyKeepsTheTokenWhileKeystoneFails(t *testing.T) {
	cloud := newCloud(t, says(`{}`))
	cloud.issueTokens(time.Hour)
	client := cloud.client()
	cloud.evacuateAfter(client, 0)
	cloud.mu.Lock()
	cloud.login = func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInternalServerError) }
	cloud.mu.Unlock()

	before := cloud.loginCount()
	first := cloud.evacuateAfter(client, 59*time.Minute)
	failed := cloud.loginCount()
	second := cloud.evacuateAfter(client, 0)
	if first != "token-1" || second != "token-1" || failed == before || cloud.loginCount() != failed {
		t.Errorf("%s and %s; logins: %d, %d, %d", first, second, before, failed, cloud.loginCount())
	}

	cloud.mu.Lock()
	cloud.issueTokens(time.Hour)
	cloud.mu.Unlock()
	client.refresh.Store(new(client.refresh.Load().Add(-refreshBackoff)))
	if got := cloud.evacuateAfter(client, 0); got == "token-1" {
		t.Error("the token is not replaced after the backoff")
	}
}
