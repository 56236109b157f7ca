package chaos

import (
	"fmt"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// ---- passwords that rotate

// password is an old password, which Keystone refuses, on a node whose files still have it.
type password struct {
	node        string // empty: on all
	from, until time.Time
	// share of the requests are refused: each worker of the API accepts old tokens for as long as it remembers them.
	share float64
}

// rotatePassword changes the password of our user. Some nodes learn of it late.
func (w *world) rotatePassword(about string) {
	p := password{from: time.Now(), share: 0.3 + 0.7*w.chance("share "+about)}
	if w.chance("all "+about) < 0.6 {
		p.node = w.nodeNames()[int(w.chance("where "+about)*float64(len(w.nodes)))]
	}
	lasts := time.Second + time.Duration(w.chance("late "+about)*float64(2*time.Minute))
	p.until = p.from.Add(lasts)
	s := w.env
	s.mu.Lock()
	s.passwords = append(s.passwords, p)
	s.mu.Unlock()
	if p.node == "" {
		w.count("password rotates for all controllers")
	} else {
		w.count("password rotates for one controller")
	}
	w.log("the password is rotated; until %v from now it is refused on %q", lasts, p.node)
	time.Sleep(lasts)
}

// checkPassword returns how Keystone or Nova refuses an old password or its token; nil: the request passes.
func (p *process) checkPassword(kind, about, id string) error {
	s := p.w.env
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	for n, pw := range s.passwords {
		if (pw.node == "" || pw.node == p.node.name) && now.Before(pw.until) && p.w.chance(fmt.Sprintf("password %d %s", n, id)) < pw.share {
			return &nova.Error{Op: kind + " " + about, Kind: nova.ErrNotSent, Code: 401, Message: "The request you have made requires authentication."}
		}
	}
	return nil
}
