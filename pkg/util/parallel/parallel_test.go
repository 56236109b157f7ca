package parallel

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestEachKeepsItsLimitAndAwaitsAllCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		ended := make([]time.Duration, 5)
		Each([]time.Duration{3, 1, 1, 2, 4}, 2, func(n int, took time.Duration) {
			time.Sleep(took)
			ended[n] = time.Since(began)
		})
		if want := []time.Duration{3, 1, 2, 4, 7}; !slices.Equal(ended, want) {
			t.Errorf("the calls ended after %v, want %v", ended, want)
		}
	})
}
