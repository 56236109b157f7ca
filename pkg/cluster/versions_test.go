package cluster

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestAnAttributeIsKeptFromTheStartToTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		// The attribute's value in each minute. In a minute with an empty text, the cluster does not answer.
		minutes := []string{"", "a", "a", "b", "", "a", "a"}
		began := time.Now()
		minute := func() string { return minutes[int(time.Since(began)/time.Minute)] }
		var told []string
		go keep(ctx, minute, func(ctx context.Context, value string) error {
			if minute() == "" {
				return errors.New("the cluster does not answer")
			}
			told = append(told, value)
			return ctx.Err()
		})
		time.Sleep(time.Duration(len(minutes))*time.Minute - time.Second)
		synctest.Wait()
		cancel()
		synctest.Wait()
		// An unchanged value is set again, because the cluster may have forgotten it.
		if want := []string{"a", "a", "b", "a", "a", ""}; !slices.Equal(told, want) {
			t.Errorf("%q", told)
		}
	})
}
