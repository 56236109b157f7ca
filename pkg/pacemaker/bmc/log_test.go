package bmc

import (
	"context"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

// selNow is the time of the BMCs' clocks, in 2027.
const selNow = 0x6b421116

// recordOf returns a system event of an age in seconds, without its ID.
func recordOf(age int, sensorType, eventType, data byte) (r [16]byte) {
	r[2], r[10], r[11], r[12], r[13] = systemEvent, sensorType, 0x73, eventType, data
	binary.LittleEndian.PutUint32(r[3:], uint32(selNow-age))
	return r
}

func panicOf(age int) [16]byte  { return recordOf(age, 0x20, 0x6f, 0xa1) }
func memoryOf(age int) [16]byte { return recordOf(age, 0x0c, 0x6f, 0xa1) }

func ofType(recordType byte, r [16]byte) [16]byte {
	r[2] = recordType
	return r
}

// sel is a BMC's log, with the oldest record first.
type sel struct {
	records [][16]byte
	// ids count from 1 by default, and clock is selNow.
	ids      []uint16
	clock    uint32
	isFull   bool
	refuses  byte
	requests int
}

func logWith(records ...[16]byte) sel { return sel{records: records} }

func (s *sel) ask(request ...byte) ([]byte, error) {
	s.requests++
	for len(s.ids) < len(s.records) {
		s.ids = append(s.ids, uint16(len(s.ids)+1))
	}
	switch request[0] {
	case s.refuses:
		return nil, nil
	case getSELInfo:
		info := make([]byte, 14)
		binary.LittleEndian.PutUint16(info[1:], uint16(len(s.records)))
		info[13] = map[bool]byte{false: 0x0a, true: 0x8a}[s.isFull]
		return info, nil
	case getSELTime:
		if s.clock == 0 {
			s.clock = selNow
		}
		return binary.LittleEndian.AppendUint32(nil, s.clock), nil
	case getSELEntry:
		id := binary.LittleEndian.Uint16(request[3:])
		n := slices.Index(s.ids, id)
		if id == newestID {
			n = len(s.ids) - 1
		}
		if n < 0 {
			return nil, nil
		}
		answer := binary.LittleEndian.AppendUint16(nil, append(slices.Clone(s.ids), newestID)[n+1])
		return append(binary.LittleEndian.AppendUint16(answer, s.ids[n]), s.records[n][2:]...), nil
	}
	panic("a command that may change the BMC")
}

func wholeLog(Entry) bool { return false }

func TestOnlyARecentFatalEntryProvesACrash(t *testing.T) {
	panicThenMemory := [][16]byte{panicOf(5), memoryOf(1)}
	for name, c := range map[string]struct {
		log  sel
		want bool
	}{
		"a panic":                         {logWith(memoryOf(9000), panicOf(3)), true},
		"an IERR":                         {logWith(recordOf(0, 0x07, 0x6f, 0)), true},
		"a minute ago":                    {logWith(panicOf(60)), true},
		"other entries follow":            {sel{records: panicThenMemory}, true},
		"its message follows, untimed":    {logWith(panicOf(3), ofType(0xf0, memoryOf(9000))), true},
		"a gap lies before it":            {sel{records: [][16]byte{memoryOf(9), panicOf(1)}, ids: []uint16{3, 9}}, true},
		"an empty log":                    {logWith(), false},
		"a cleared log":                   {logWith(recordOf(2, 0x10, 0x6f, 2)), false},
		"a full log":                      {sel{records: panicThenMemory, isFull: true}, false},
		"over a minute ago":               {logWith(panicOf(61)), false},
		"in the future":                   {logWith(panicOf(-1)), false},
		"a memory error":                  {logWith(memoryOf(1)), false},
		"a fatal bus error":               {logWith(recordOf(1, 0x13, 0x6f, 10)), false},
		"an orderly shutdown":             {logWith(recordOf(1, 0x20, 0x6f, 3)), false},
		"the end of an IERR":              {logWith(recordOf(1, 0x07, 0xef, 0)), false},
		"another type of event":           {logWith(recordOf(1, 0x07, 0x03, 0)), false},
		"a vendor's record":               {logWith(ofType(0xc0, panicOf(1))), false},
		"an untimed one":                  {logWith(ofType(0xe0, panicOf(1))), false},
		"the clock was set back after it": {logWith(panicOf(3), memoryOf(3600)), false},
		"the BMC has restarted after it":  {logWith(panicOf(3), memoryOf(selNow-20)), false},
		"the clock was never set":         {sel{records: [][16]byte{panicOf(selNow - 500)}, clock: 503}, false},
		"the clock is unspecified":        {sel{records: [][16]byte{panicOf(selNow + 1)}, clock: unspecifiedTime}, false},
		"a gap lies after it":             {sel{records: panicThenMemory, ids: []uint16{3, 9}}, false},
		"the numbers have wrapped":        {sel{records: panicThenMemory, ids: []uint16{0xfffe, 1}}, false},
		"its number is not its place":     {sel{records: [][16]byte{panicOf(5), memoryOf(3), memoryOf(1)}, ids: []uint16{8, 2, 9}}, false},
		"too many entries follow":         {logWith(append([][16]byte{panicOf(9)}, slices.Repeat([][16]byte{memoryOf(1)}, maxEntries)...)...), false},
		"the BMC has no log":              {sel{records: panicThenMemory, refuses: getSELInfo}, false},
		"the BMC does not tell an entry":  {sel{records: panicThenMemory, refuses: getSELEntry}, false},
		"the BMC does not tell its clock": {sel{records: panicThenMemory, refuses: getSELTime}, false},
	} {
		for _, isLast := range []func(Entry) bool{wholeLog, endsSearch} {
			log, err := readBackwards(c.log.ask, isLast)
			if _, got := log.Crash(); got != c.want || (err != nil) != (c.log.refuses != 0) {
				t.Errorf("%s: got %t and the error %v, want %t", name, got, err, c.want)
			}
		}
	}
}

func TestALongLogTakesNoMoreRequests(t *testing.T) {
	long := slices.Repeat([][16]byte{memoryOf(9000)}, 3000)
	forCrash, forDisplay := logWith(long...), logWith(long...)
	_, _ = readBackwards(forCrash.ask, endsSearch)
	log, _ := readBackwards(forDisplay.ask, wholeLog)
	if forCrash.requests != 3 || forDisplay.requests != maxEntries+2 || len(log.Entries) != maxEntries {
		t.Fatalf("got %d and %d requests, and %d entries", forCrash.requests, forDisplay.requests, len(log.Entries))
	}
	if first := log.Entries[0]; first.ID() != 3000 || first.Age != 150*time.Minute {
		t.Errorf("the first entry has the ID %d and the age %v", first.ID(), first.Age)
	}
}

func TestAnEntryIsDescribedInOurOwnWords(t *testing.T) {
	for want, record := range map[string][16]byte{
		"operating system: critical stop (kernel panic)":       panicOf(0),
		"memory: uncorrectable error (sensor 0x73)":            memoryOf(0),
		"power supply: input lost, no longer (sensor 0x73)":    recordOf(0, 0x08, 0xef, 3),
		"temperature: beyond a threshold (sensor 0x73)":        recordOf(0, 0x01, 0x01, 0x59),
		"processor: event 0x03, offset 0 (sensor 0x73)":        recordOf(0, 0x07, 0x03, 0),
		"sensor type 0xc4: event 0x6f, offset 2 (sensor 0x73)": recordOf(0, 0xc4, 0x6f, 2),
		"vendor's record of type 0xf0":                         ofType(0xf0, [16]byte([]byte("...\x1b[2J$(halt)\n."))),
		"unknown record of type 0x00":                          {},
	} {
		if got := (Entry{Record: record}).String(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// configWith has the nodes n1 and n2. The devices are in one level of n1, and n2 has an IPMI device at 192.0.2.2.
func configWith(t *testing.T, devices ...string) cib.Config {
	t.Helper()
	var primitives, ids []string
	for n, device := range append(devices, "fence_ipmilan ip=192.0.2.2") {
		words, id := strings.Fields(device), string(rune('a'+n))
		text := `<primitive id="` + id + `" class="stonith" type="` + words[0] + `"><instance_attributes>`
		for _, parameter := range append(words[1:], "pcmk_host_check=none") {
			name, value, _ := strings.Cut(parameter, "=")
			text += `<nvpair name="` + name + `" value="` + value + `"/>`
		}
		primitives, ids = append(primitives, text+"</instance_attributes></primitive>"), append(ids, id)
	}
	c, err := cib.Parse([]byte(`<cib><configuration><nodes><node id="1" uname="n1"/><node id="2" uname="n2"/></nodes>
		<resources>` + strings.Join(primitives, "") + `</resources><fencing-topology>
		<fencing-level target="n1" index="1" devices="` + strings.Join(ids[:len(devices)], ",") + `"/>
		<fencing-level target="n2" index="1" devices="` + ids[len(devices)] + `"/></fencing-topology></configuration></cib>`))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// shell stands in for ipmitool, with the output of 1.8.19. Its BMC has just logged a panic. It notes how it was called.
const shell = `#!/bin/sh
read -r password <&3
echo "$* with $password" >"$0.call"
while printf 'ipmitool> ' && read -r request; do
	echo "$request"
	case $request in
	'raw 0x0a 0x40') echo ' 51 01 00 ff ff 13 11 42 6b ff ff ff ff 02';;
	'raw 0x0a 0x43 0x00 0x00 0xff 0xff 0x00 0xff') printf ' ff ff 01 00 02 13 11 42 6b 41 00 03 20 73 6f a1\n 79 73\n';;
	'raw 0x0a 0x48') echo ' 16 11 42 6b';;
	quit) exit;;
	esac
done
`

// installIpmitool puts a script into PATH, and returns its file.
func installIpmitool(t *testing.T, script string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "ipmitool")
	if err := os.WriteFile(file, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", filepath.Dir(file)+string(os.PathListSeparator)+os.Getenv("PATH"))
	return file
}

const ownBMC = "fence_ipmilan ip=192.0.2.1 lanplus=1 login=fence passwd=secret"

func TestTheConfigurationDecidesWhetherALogProvesACrash(t *testing.T) {
	installIpmitool(t, shell)
	for name, c := range map[string]struct {
		devices    []string
		why        string
		isReadable bool
	}{
		"IPMI":           {[]string{ownBMC}, "", true},
		"beside a PDU":   {[]string{"fence_apc_snmp ip=192.0.2.9 plug=1", ownBMC}, "", true},
		"kdump":          {[]string{"fence_kdump", ownBMC}, "kdump", true},
		"Redfish":        {[]string{"fence_redfish ip=192.0.2.1"}, "no IPMI", false},
		"another node's": {[]string{"fence_ipmilan ip=192.0.2.2"}, "same machine", false},
		"port_as_ip":     {[]string{ownBMC + " port_as_ip=1 plug=192.0.2.3"}, "port_as_ip", false},
	} {
		config := configWith(t, c.devices...)
		why, hasCrashed := WhyNoCrashProof(config, "n1"), HasCrashed(t.Context(), config, "n1")
		if !strings.Contains(why, c.why) || (why == "") != (c.why == "") || hasCrashed != (c.why == "") {
			t.Errorf("%s: got %q and %t, want %q", name, why, hasCrashed, c.why)
		}
		log, err := ReadLog(t.Context(), config, "n1")
		if isRead := len(log.Entries) == 1; isRead != c.isReadable || errors.Is(err, ErrNoLog) == c.isReadable {
			t.Errorf("%s: got %v, %v", name, log, err)
		}
	}
}

func TestTheLogIsReadWithoutThePasswordInArguments(t *testing.T) {
	file := installIpmitool(t, shell)
	_, err := ReadLog(t.Context(), configWith(t, ownBMC), "n1")
	call, _ := os.ReadFile(file + ".call")
	if want := "-I lanplus -f /dev/fd/3 -H 192.0.2.1 -U fence shell with secret\n"; string(call) != want || err != nil {
		t.Errorf("got %q, %v; want %q", call, err, want)
	}
}

func TestAFailingIpmitoolProvesNoCrash(t *testing.T) {
	for name, script := range map[string]string{
		"the login fails":    "echo 'Error: secret' >&2; exit 1",
		"it floods its pipe": "exec yes secret",
	} {
		installIpmitool(t, "#!/bin/sh\n"+script)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		_, err := ReadLog(ctx, configWith(t, ownBMC), "n1")
		if !errors.Is(err, errNoSession) || ctx.Err() != nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got the error %v", name, err)
		}
		cancel()
	}
}

// FuzzLog has ipmitool print anything, with its answers between prompts.
func FuzzLog(f *testing.F) {
	const info, clock = " 51 02 00 ff ff 13 11 42 6b ff ff ff ff 02\n", " 16 11 42 6b\n"
	for _, answers := range [][]string{
		{info, " ff ff 01 00 02 13 11 42 6b 41 00 03 20 73 6f a1\n 79 73\n", clock},
		{info, " ff ff 02 00 f0 20 00 73 79 73 72 71 1b 5b 32 4a\n 0a 00\n", clock,
			" 02 00 01 00 02 13 11 42 6b 20 00 04 07 60 6f 00\n ff ff\n"},
		{info, " ff ff 00 00 02 ff ff ff ff 01 00 04 0c 02 ef a1\n 00 01\n", " ff ff ff ff\n"},
		{"raw 0x0a 0x40\n 51\n"},
	} {
		f.Add(strings.Join(answers, shellPrompt))
	}
	plain := regexp.MustCompile(`^[A-Za-z0-9 :,()'-]{1,100}$`)
	f.Fuzz(func(t *testing.T, output string) {
		answers, requests := strings.Split(output, shellPrompt), 0
		log, _ := readBackwards(func(...byte) ([]byte, error) {
			requests++
			return parseAnswer(answers[min(requests, len(answers))-1]), nil
		}, wholeLog)
		if requests > maxEntries+2 {
			t.Errorf("got %d requests", requests)
		}
		for _, e := range log.Entries {
			if !plain.MatchString(e.String()) || e.Age < 0 {
				t.Errorf("% x is %q, with the age %v", e.Record, e, e.Age)
			}
		}
		e, hasCrashed := log.Crash()
		isNamedFatal := strings.Contains(e.String(), "(kernel panic)") || strings.Contains(e.String(), "(IERR) (")
		if hasCrashed && (!isNamedFatal || !e.HasAge || e.Age > time.Minute) {
			t.Errorf("%q, with the age %v, proves a crash", e, e.Age)
		}
	})
}
