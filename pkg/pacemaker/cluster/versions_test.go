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
		minutes := []string{"", "a", "a", "b", "", "a", "a", "a", "a"}
		began := time.Now()
		minute := func() string { return minutes[int(time.Since(began)/time.Minute)] }
		var told []string
		changes := func() uint64 { return uint64(time.Since(began) / (7 * time.Minute)) }
		go keep(ctx, minute, changes, func(ctx context.Context, value string) error {
			if minute() == "" {
				return errors.New("the cluster does not answer")
			}
			told = append(told, value)
			return ctx.Err()
		})
		synctest.Sleep(time.Duration(len(minutes))*time.Minute - time.Second)
		cancel()
		synctest.Wait()
		// An unchanged value is set again only after the change in the cluster, which may have forgotten it.
		if want := []string{"a", "b", "a", "a", ""}; !slices.Equal(told, want) {
			t.Errorf("%q", told)
		}
	})
}
