package nova

import (
	"io"
	"net/http"
	"runtime"
	"strings"
	"testing"
)

func TestLimitsOfKeystonesResponse(t *testing.T) {
	endless := func(w http.ResponseWriter, code int) {
		w.WriteHeader(code)
		chunk := strings.Repeat("x", 1<<16)
		for _, err := io.WriteString(w, `{"token": {"x": "`); err == nil; {
			_, err = io.WriteString(w, chunk)
		}
	}
	for _, c := range []struct {
		name, want string
		login      http.HandlerFunc
	}{
		{"endless token", "larger than 4 MB", func(w http.ResponseWriter, _ *http.Request) { endless(w, 201) }},
		{"endless error", "500", func(w http.ResponseWriter, _ *http.Request) { endless(w, 500) }},
		{"long header", "headers exceeded", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("X-Subject-Token", strings.Repeat("x", 2*maxResponseHeader))
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			cloud := newCloud(t, says(""))
			cloud.login = c.login
			client := cloud.client()
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			_, err := client.Services(t.Context())
			runtime.ReadMemStats(&after)
			checkKind(t, err, ErrNotSent)
			if !strings.Contains(err.Error(), c.want) {
				t.Errorf("%v, expected %q in it", err, c.want)
			}
			// A buffer that doubles allocates four times its content in all, and the server copies what it writes.
			allocated := after.TotalAlloc - before.TotalAlloc
			t.Logf("%d MB allocated", allocated>>20)
			if allocated > 12*maxLoginResponse {
				t.Errorf("%d MB were allocated", allocated>>20)
			}
		})
	}
}
