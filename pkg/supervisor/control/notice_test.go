package control

import (
	"context"
	"errors"
	"testing"
	"time"
)

func TestANoticeReachesTheSupervisorOfItsStateDir(t *testing.T) {
	dir := t.TempDir()
	if err := Notify(t.Context(), dir, Alerted); !errors.Is(err, ErrNotRunning) {
		t.Errorf("nobody listens: %v", err)
	}
	ctx, stop := context.WithCancel(t.Context())
	told, ended := make(chan Notice, 2), make(chan error, 1)
	go func() { ended <- Listen(ctx, dir, func(n Notice) { told <- n }) }()
	for end := time.Now().Add(time.Minute); Notify(t.Context(), dir, Alerted) != nil; {
		if time.Now().After(end) {
			t.Fatal("nobody listens after a minute")
		}
	}
	if err := Notify(t.Context(), dir, Recorded); err != nil {
		t.Error(err)
	}
	if err := Notify(t.Context(), t.TempDir(), Recorded); !errors.Is(err, ErrNotRunning) {
		t.Errorf("another state_dir: %v", err)
	}
	got := map[Notice]bool{<-told: true, <-told: true}
	if !got[Alerted] || !got[Recorded] {
		t.Errorf("%v", got)
	}
	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

func TestStateDirsOfOneRelativeNameAreTwo(t *testing.T) {
	t.Chdir(t.TempDir())
	one := noticePath("state")
	t.Chdir(t.TempDir())
	if noticePath("state") == one {
		t.Errorf("supervisors in two directories share %s", one)
	}
}
