package monitor

import (
	"strings"
	"testing"

	"github.com/digitalocean/go-libvirt"

	protocol "github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

// pulseAfter plays a guest's life, with a letter for each ten seconds:
//
//	b  its balloon has answered      .  nothing has changed      r  it has completed a request
//	n  it has a new QEMU             ?  the sample is missed     p  it is paused
//	_  nobody samples it
func pulseAfter(life string) protocol.Pulse {
	var p pulse
	s, now := Sample{Run: 1}, defined
	for _, step := range life {
		now = now.Add(protocol.PulseInterval)
		switch step {
		case '_':
			continue
		case '?':
			p.noteMiss(false, now)
			continue
		case 'p':
			p.noteStandstill()
			continue
		case 'b':
			s.LastUpdate = uint64(now.Unix())
		case 'r':
			s.Requests++
		case 'n':
			s.Run++
		}
		p.noteSample(s, now)
	}
	return p.Pulse
}

func TestPulseHangsOnlyAfterTwoObservedMinutesWithoutProgress(t *testing.T) {
	minute := strings.Repeat(".", 6)
	twoMinutes := minute + minute
	for _, c := range []struct {
		name, life string
		isHung     bool
	}{
		{"a panic", "bb" + twoMinutes, true},
		{"ten seconds earlier", "bb" + twoMinutes[1:], false},
		{"an idle guest", strings.Repeat("b", 30), false},
		{"no balloon driver", twoMinutes + twoMinutes, false},
		{"a driver that answers only when it loads", ".b" + twoMinutes + twoMinutes, false},
		{"a period of a minute", "b.....b" + twoMinutes, true},
		{"a longer period", "b......b" + twoMinutes, false},
		{"a boot that reads its disk", "bb" + minute + "r" + minute, false},
		{"two minutes after its last request", "bb" + minute + "r" + twoMinutes, true},
		{"a new QEMU that has not answered", "bbn" + twoMinutes + minute, false},
		{"a missed sample", "bb" + minute + "?" + twoMinutes, false},
		{"two minutes after a missed sample", "bb" + minute + "?." + twoMinutes, true},
		{"a pause", "bb" + minute + "p" + twoMinutes, false},
		{"two minutes after a pause", "bbp." + twoMinutes, true},
		{"a late sample", "bb" + minute + "__....", true},
		{"a gap", "bb" + minute + "___" + twoMinutes, false},
		{"two minutes after a gap", "bb" + minute + "___." + twoMinutes, true},
		{"a hang outlasts a gap", "bb" + twoMinutes + "?______.", true},
		{"an answer ends a hang", "bb" + twoMinutes + "b", false},
		{"a request ends a hang", "bb" + twoMinutes + "r", false},
		{"a new QEMU ends a hang", "bb" + twoMinutes + "n", false},
		{"a pause ends a hang", "bb" + twoMinutes + "p.", false},
	} {
		if got := pulseAfter(c.life).IsHung; got != c.isHung {
			t.Errorf("%s, %s: IsHung is %t, want %t", c.name, c.life, got, c.isHung)
		}
	}
}

func TestSampleCountsOnlyWhatTheGuestDoes(t *testing.T) {
	record := libvirt.DomainStatsRecord{Dom: libvirt.Domain{ID: 7}}
	add := func(field string, value any) {
		record.Params = append(record.Params, libvirt.TypedParam{Field: field, Value: libvirt.TypedParamValue{I: value}})
	}
	add("block.0.name", "vda")
	for n, field := range []string{"block.0.rd.reqs", "block.1.wr.reqs", "block.0.fl.reqs", "net.1.tx.pkts",
		"net.1.rx.pkts", "net.1.rx.drop", "block.0.allocation", "balloon.rss"} {
		add(field, uint64(1)<<n)
	}
	if got, err := sampleOf(record); err == nil {
		t.Errorf("without the balloon's time: got %+v, want an error", got)
	}
	add("balloon.last-update", uint64(1799496000))
	want := Sample{Run: 7, LastUpdate: 1799496000, Requests: 0b1111}
	if got, err := sampleOf(record); got != want || err != nil {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}
