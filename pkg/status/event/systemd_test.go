package event

import (
	"net"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	_ "unsafe" // for go:linkname
)

//go:linkname journalSocket github.com/coreos/go-systemd/v22/journal.journalSocket
var journalSocket string

func TestSystemdsJournalGetsTheEventsByTheirMessageIDs(t *testing.T) {
	journalSocket = filepath.Join(t.TempDir(), "socket")
	if err := ToSystemd(Notification{Name: Fenced}); err != nil {
		t.Errorf("without journald: %v", err)
	}
	socket, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: journalSocket, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	seen := map[string]bool{}
	for name := range messageIDs {
		if err := ToSystemd(Notification{Name: name, Host: "compute-1", Generation: 2,
			Reason: "it has <happened>", ended: Unfenced}); err != nil {
			t.Fatal(err)
		}
		buffer := make([]byte, 4096)
		n, err := socket.Read(buffer)
		if err != nil {
			t.Fatal(err)
		}
		text := string(buffer[:n])
		id := regexp.MustCompile(`(?m)^MESSAGE_ID=([0-9a-f]{32})$`).FindStringSubmatch(text)
		if id == nil || seen[id[1]] || !strings.Contains(text, "it has <happened>") || strings.Contains(text, "`") ||
			!strings.Contains(text, "NOVA_EVAC_URGENCY=action_required\n") ||
			!strings.Contains(text, "NOVA_EVAC_HOST=compute-1\n") {
			t.Fatalf("%s: %s", name, text)
		}
		seen[id[1]] = true
		if id[1] != messageIDs[name] {
			t.Errorf("%s has the id %s, and the manual says %s", name, id[1], messageIDs[name])
		}
	}

	if err := ToSystemd(Notification{Name: Unfenced, Host: "compute-1", PartOf: "group"}); err != nil {
		t.Fatal(err)
	}
	buffer := make([]byte, 4096)
	n, err := socket.Read(buffer)
	if text := string(buffer[:n]); err != nil || !strings.Contains(text, "PRIORITY=7\n") ||
		!strings.Contains(text, "NOVA_EVAC_PART_OF=group\n") {
		t.Errorf("a part of a group: %s, %v", text, err)
	}
}
