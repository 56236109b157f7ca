package loop

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestEveryWhileKeepsItsBeatAndSleepsThroughWhatIsNotNeeded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, need, questions := time.Now(), make(chan struct{}), 0
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Hour)
		defer cancel()
		first := need
		time.AfterFunc(time.Hour+time.Second/2, func() { close(first) })
		var rounds []time.Duration
		for range EveryWhile(ctx, time.Second, func() <-chan struct{} { questions++; return need }) {
			rounds = append(rounds, time.Since(began)-time.Hour)
			if len(rounds) == 2 {
				need = make(chan struct{})
			}
		}
		if want := []time.Duration{time.Second, 2 * time.Second}; !slices.Equal(rounds, want) || questions > 10 {
			t.Errorf("got rounds at %v after the hour, and %d questions; want %v, and a few", rounds, questions, want)
		}
	})
}
