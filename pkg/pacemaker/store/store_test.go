package store

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/safefile"
	"github.com/nova-evac/nova-evac/test/support/suite"
)

var t0 = time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)

// stores gives every kind of Records to a test: the file, and Pacemaker's own
// cibadmin working on a CIB in a file. test/e2e does the same on a live cluster.
func stores(t *testing.T, test func(t *testing.T, store Records)) {
	t.Run("in a file", func(t *testing.T) {
		test(t, File{Path: filepath.Join(t.TempDir(), "records")})
	})
	t.Run("in memory", func(t *testing.T) { test(t, &Memory{}) })
	t.Run("in a CIB", func(t *testing.T) {
		if _, err := exec.LookPath("cibadmin"); err != nil {
			suite.Lacks(t, "Pacemaker's cibadmin, which 'make test' as root installs")
		}
		path := filepath.Join(t.TempDir(), "cib.xml")
		empty, err := exec.Command("cibadmin", "--empty").Output()
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, empty, 0o600); err != nil {
			t.Fatal(err)
		}
		t.Setenv("CIB_file", path)
		test(t, Pacemaker{Dir: filepath.Dir(path)})
	})
}

func query(t *testing.T, store Records) []record.Stored {
	t.Helper()
	all, err := store.Query(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func TestRecordsAreCreatedOnceAndChangedByCompareAndSwap(t *testing.T) {
	stores(t, func(t *testing.T, store Records) {
		ctx := context.Background()
		if all := query(t, store); len(all) != 0 {
			t.Fatalf("a new store holds %v", all)
		}
		first := record.NewlyFenced("compute-2", "", record.Stamp{At: t0})
		a, err := store.Create(ctx, first)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := store.Create(ctx, first); !errors.Is(err, ErrExists) {
			t.Errorf("created twice: %v", err)
		}
		if _, err := store.Create(ctx, record.NewlyFenced("compute-1.example.org", "compute-1", record.Stamp{At: t0})); err != nil {
			t.Fatal(err)
		}
		// Nova's messages have every kind of quote in them.
		next := a.Claimed("ctl1", false, t0.Add(time.Second))
		next.Status = record.LegacyStatus(`Cannot 'evacuate' instance "x" <b> & it's 100% "'mixed'"`)
		b, err := store.Replace(ctx, a, next)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := store.Replace(ctx, a, next); !errors.Is(err, ErrConflict) {
			t.Errorf("replaced what is not there any more: %v", err)
		}
		if _, err := store.Replace(ctx, b, b.Finished(t0.Add(time.Minute))); err != nil {
			t.Errorf("what was written cannot be replaced: %v", err)
		}
		all := query(t, store)
		if len(all) != 2 || all[0].Host != "compute-1.example.org" || all[1].Phase != record.Evacuated || all[1].Owner != "" {
			t.Errorf("%+v", all)
		}
	})
}

func TestARecordIsDeletedOnlyAsItWasRead(t *testing.T) {
	stores(t, func(t *testing.T, store Records) {
		first, err := store.Create(t.Context(), record.NewlyFenced("compute-1", "", record.Stamp{At: t0}))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := store.Create(t.Context(), record.NewlyFenced("compute-2", "", record.Stamp{At: t0})); err != nil {
			t.Fatal(err)
		}
		second, err := store.Replace(t.Context(), first, first.Claimed("ctl1", false, t0))
		if err != nil {
			t.Fatal(err)
		}
		if err := store.Delete(t.Context(), first); !errors.Is(err, ErrConflict) {
			t.Errorf("what has changed since: %v", err)
		}
		for range 2 {
			if err := store.Delete(t.Context(), second); err != nil {
				t.Errorf("as it stands, and once more: %v", err)
			}
		}
		if left := query(t, store); len(left) != 1 || left[0].Host != "compute-2" {
			t.Errorf("%+v", left)
		}
	})
}

func TestAMalformedRecordDoesNotAffectOthers(t *testing.T) {
	stores(t, func(t *testing.T, store Records) {
		ctx := context.Background()
		if _, err := store.Create(ctx, record.NewlyFenced("good", "", record.Stamp{At: t0})); err != nil {
			t.Fatal(err)
		}
		bad, err := store.Create(ctx, record.Record{Host: "bad", Phase: "nonsense"})
		if err != nil {
			t.Fatal(err)
		}
		all := query(t, store)
		if len(all) != 2 || !errors.Is(all[0].Err, record.ErrMalformed) || all[1].Err != nil {
			t.Fatalf("%+v", all)
		}
		if _, written, err := NoteFenced(ctx, store, "bad", "", record.Stamp{At: t0}); err != nil || !written {
			t.Errorf("a fencing does not put it right: %v", err)
		}
		if s, _ := Find(query(t, store), "bad"); s.Err != nil || s.Phase != record.Fenced {
			t.Errorf("%+v (was %+v)", s, bad)
		}
	})
}

func TestTenOffCallsWriteOnce(t *testing.T) {
	stores(t, func(t *testing.T, store Records) {
		writes := 0
		for i := range 10 {
			s, written, err := NoteFenced(context.Background(), store, "compute-1", "node-1", record.Stamp{At: t0.Add(time.Duration(i) * time.Second)})
			if err != nil {
				t.Fatal(err)
			}
			if written {
				writes++
			}
			if s.Gen != 1 || s.Since != t0 {
				t.Fatalf("call %d: %s", i+1, s.Encode())
			}
		}
		if writes != 1 {
			t.Errorf("%d writes", writes)
		}
	})
}

func TestAReturnWithoutARecordIsNone(t *testing.T) {
	stores(t, func(t *testing.T, store Records) {
		if _, written, err := NotePowerOn(context.Background(), store, "compute-1", "", t0); err != nil || written {
			t.Errorf("%v %v", written, err)
		}
	})
}

func TestOnlyAHostsNameBecomesAnID(t *testing.T) {
	stores(t, func(t *testing.T, store Records) {
		if _, err := store.Create(context.Background(), record.NewlyFenced(`x' or @id="y`, "", record.Stamp{At: t0})); err == nil {
			t.Error("created")
		}
	})
}

func TestOfManyWritersEachChangeIsKept(t *testing.T) {
	store := File{Path: filepath.Join(t.TempDir(), "records")}
	ctx := context.Background()
	if _, err := store.Create(ctx, record.NewlyFenced("h", "", record.Stamp{At: t0})); err != nil {
		t.Fatal(err)
	}
	const writers, rounds = 6, 10
	var group sync.WaitGroup
	for range writers {
		group.Go(func() {
			for range rounds {
				if _, _, err := Modify(ctx, store, "h", func(s record.Stored, _ bool) (record.Record, bool) {
					s.Done++
					return s.Record, true
				}); err != nil {
					t.Error(err)
				}
			}
		})
	}
	group.Wait()
	if s, _ := Find(query(t, store), "h"); s.Done != writers*rounds {
		t.Errorf("%d of %d changes were kept", s.Done, writers*rounds)
	}
}

func TestWhatIsNoFileIsNotReplaced(t *testing.T) {
	for name, make := range map[string]func(path string) error{
		"a directory":                func(path string) error { return os.Mkdir(path, 0o700) },
		"a fifo":                     func(path string) error { return unix.Mkfifo(path, 0o600) },
		"a link to a device":         func(path string) error { return os.Symlink("/dev/zero", path) },
		"a link to nowhere":          func(path string) error { return os.Symlink("/nowhere", path) },
		"in no directory":            func(string) error { return nil },
		"a link to itself":           func(path string) error { return os.Symlink(path, path) },
		"below something that isn't": func(path string) error { return os.WriteFile(filepath.Dir(path), nil, 0o600) },
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "records")
			if name == "in no directory" || strings.HasPrefix(name, "below") {
				path = filepath.Join(path, "records")
			}
			if err := make(path); err != nil {
				t.Fatal(err)
			}
			before, _ := os.Lstat(path)
			store := File{Path: path}
			if _, err := store.Query(t.Context()); !errors.Is(err, ErrUnavailable) {
				t.Errorf("it is read: %v", err)
			}
			if _, err := store.Create(t.Context(), record.NewlyFenced("h", "", record.Stamp{At: t0})); !errors.Is(err, ErrUnavailable) {
				t.Errorf("it is written: %v", err)
			}
			if after, _ := os.Lstat(path); before != nil && (after == nil || after.Mode() != before.Mode()) {
				t.Errorf("%v became %v", before.Mode(), after)
			}
		})
	}
}

func TestARecordsFileIsReadAsItWasSavedWithinItsBound(t *testing.T) {
	path := filepath.Join(t.TempDir(), "records")
	f := File{Path: path}
	const line = "compute-1 phase=fenced gen=1 since=2026-03-01T03:00:00Z updated=2026-03-01T03:00:00Z"
	if err := os.WriteFile(path, []byte("\xef\xbb\xbf"+line+"\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	records, err := f.Query(t.Context())
	if err != nil || len(records) != 1 || records[0].Host != "compute-1" || records[0].Err != nil {
		t.Fatalf("%+v, %v", records, err)
	}
	if err := f.Delete(t.Context(), records[0]); err != nil {
		t.Error(err)
	}
	if err := os.Truncate(path, safefile.MaxSize+1); err != nil {
		t.Fatal(err)
	}
	if _, err := f.Query(t.Context()); !errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), "longer than 4 MiB") {
		t.Errorf("a log in the place of records: %v", err)
	}
	full := "#" + strings.Repeat("x", 100) + "\n" + strings.Repeat("h "+strings.Repeat("x", 1021)+"\n", safefile.MaxSize>>10-1)
	if err := os.WriteFile(path, []byte(full), 0o600); err != nil {
		t.Fatal(err)
	}
	r := record.NewlyFenced("compute-2", "", record.Stamp{At: time.Now()})
	r.Status = record.LegacyStatus(strings.Repeat("鍵", 600))
	if _, err := f.Create(t.Context(), r); !errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), "could not be read back") {
		t.Errorf("more than can be read was written: %v", err)
	}
	if left, err := os.ReadFile(path); err != nil || string(left) != full {
		t.Errorf("a write that was refused has changed the file: %v", err)
	}
}

func TestAnEditedRecordsFileLosesNoRecord(t *testing.T) {
	const value = " phase=fenced gen=1 since=2026-03-01T03:00:00Z updated=2026-03-01T03:00:00Z waiting_for=an owner"
	const text = "# edited\na" + value + "\n\nb" + value + "\n"
	for name, change := range map[string][2]string{
		"CR LF": {"\n", "\r\n"}, "CR": {"\n", "\r"}, "CR CR LF": {"\n", "\r\r\n"}, "tabs": {" ", "\t"},
	} {
		t.Run(name, func(t *testing.T) {
			f := File{Path: filepath.Join(t.TempDir(), "records")}
			if err := os.WriteFile(f.Path, []byte(strings.ReplaceAll(text, change[0], change[1])), 0o600); err != nil {
				t.Fatal(err)
			}
			if _, err := f.Create(t.Context(), record.NewlyFenced("c", "", record.Stamp{At: time.Now()})); err != nil {
				t.Fatal(err)
			}
			records, err := f.Query(t.Context())
			if err != nil || len(records) != 3 {
				t.Fatalf("%+v, %v", records, err)
			}
			for n, host := range []string{"a", "b"} {
				if r := records[n]; r.Host != host || r.Err != nil || r.Status.String() != "an owner" {
					t.Errorf("%s: %+v", host, r)
				}
			}
		})
	}
}

func TestALinkAndItsFileAreOneStore(t *testing.T) {
	dir := t.TempDir()
	file, link := File{Path: filepath.Join(dir, "records")}, File{Path: filepath.Join(dir, "link")}
	if _, err := file.Create(t.Context(), record.NewlyFenced("a", "", record.Stamp{At: t0})); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(file.Path, link.Path); err != nil {
		t.Fatal(err)
	}
	if _, err := link.Create(t.Context(), record.NewlyFenced("b", "", record.Stamp{At: t0})); err != nil {
		t.Fatal(err)
	}
	if all := query(t, file); len(all) != 2 {
		t.Errorf("the file has %d records", len(all))
	}
	if path, err := link.Resolve(); err != nil || path != file.Path {
		t.Error(path, err)
	}
	if info, err := os.Lstat(link.Path); err != nil || info.Mode()&os.ModeSymlink == 0 {
		t.Errorf("the link is none any more: %v, %v", info, err)
	}
	if locks, _ := filepath.Glob(filepath.Join(dir, "*.lock")); len(locks) != 1 {
		t.Errorf("it has these locks: %v", locks)
	}
}

func TestAFileKeepsItsModeAndOwner(t *testing.T) {
	path := filepath.Join(t.TempDir(), "records")
	if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Chmod(path, 0o640)); err != nil {
		t.Fatal(err)
	}
	owner := os.Getuid()
	if owner == 0 {
		owner = 65534
		if err := os.Chown(path, owner, owner); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := (File{Path: path}).Create(t.Context(), record.NewlyFenced("h", "", record.Stamp{At: t0})); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{path, path + ".lock"} {
		info, err := os.Stat(name)
		if err != nil {
			t.Fatal(err)
		}
		if is := info.Sys().(*syscall.Stat_t); int(is.Uid) != owner || owner == 65534 && info.Mode().Perm() != 0o640 {
			t.Errorf("%s: %v of %d", name, info.Mode(), is.Uid)
		}
	}
}

func TestNothingIsLeftOfAWriteThatWasCutOff(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "records")
	if err := os.WriteFile(filepath.Join(dir, ".records.new"), []byte("half a li"), 0o600); err != nil {
		t.Fatal(err)
	}
	store := File{Path: path}
	if _, err := store.Create(t.Context(), record.NewlyFenced("h", "", record.Stamp{At: t0})); err != nil {
		t.Fatal(err)
	}
	left, err := os.ReadDir(dir)
	if err != nil || len(left) != 2 || len(query(t, store)) != 1 {
		t.Errorf("%v, %v", left, err)
	}
}

func TestHundredsOfHooksWaitForEachOther(t *testing.T) {
	path := filepath.Join(t.TempDir(), "records")
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Minute) // without an end, a lock is given up after seconds
	defer cancel()
	var group sync.WaitGroup
	for n := range 400 {
		group.Go(func() {
			if _, _, err := NoteFenced(ctx, File{Path: path}, fmt.Sprintf("compute-%d", n), "", record.Stamp{At: t0}); err != nil {
				t.Error(err)
			}
		})
	}
	group.Wait()
	if all := query(t, File{Path: path}); len(all) != 400 {
		t.Errorf("%d are recorded", len(all))
	}
}

func TestALockIsWaitedForAsLongAsTheCallerDoes(t *testing.T) {
	path := filepath.Join(t.TempDir(), "records")
	unlock, err := lock(t.Context(), path, nil)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := (File{Path: path}).Create(ctx, record.NewlyFenced("h", "", record.Stamp{At: t0})); !errors.Is(err,
		ErrUnavailable) || !strings.Contains(err.Error(), "locked") {
		t.Error(err)
	}
	unlock()
	if _, err := (File{Path: path}).Create(t.Context(), record.NewlyFenced("h", "", record.Stamp{At: t0})); err != nil {
		t.Error(err)
	}
}

// told waits until a subscriber is told something after do.
func told(t *testing.T, changes <-chan struct{}, do func()) {
	t.Helper()
	for quiet := false; !quiet; { // earlier calls
		select {
		case <-changes:
		case <-time.After(20 * time.Millisecond):
			quiet = true
		}
	}
	do()
	select {
	case <-changes:
	case <-time.After(time.Minute):
		t.Fatal("nothing came in a minute")
	}
}

// onlyChanges passes on only the calls that say that something has changed.
func onlyChanges(changes chan<- struct{}) func(changed bool) {
	return func(changed bool) {
		if changed {
			select {
			case changes <- struct{}{}:
			default:
			}
		}
	}
}

func TestASubscriberIsToldOfEveryChange(t *testing.T) {
	stores(t, func(t *testing.T, store Records) {
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		changes, ended := make(chan struct{}, 1), make(chan struct{})
		go func() {
			defer close(ended)
			store.Subscribe(ctx, onlyChanges(changes))
		}()
		// A change before the subscription has begun goes unseen, so write until one is seen.
		for n, subscribed := 0, false; !subscribed; n++ {
			if _, err := store.Create(ctx, record.NewlyFenced(fmt.Sprint("early-", n), "", record.Stamp{At: t0})); err != nil {
				t.Fatal(err)
			}
			select {
			case <-changes:
				subscribed = true
			case <-time.After(time.Second):
				if n == 60 {
					t.Fatal("nothing came in a minute")
				}
			}
		}
		var s record.Stored
		for n, change := range []func() error{
			func() (err error) {
				s, err = store.Create(ctx, record.NewlyFenced("h", "", record.Stamp{At: t0}))
				return err
			},
			func() (err error) { s, err = store.Replace(ctx, s, s.Claimed("ctl1", false, t0)); return err },
			func() error { return store.Delete(ctx, s) },
		} {
			told(t, changes, func() {
				if err := change(); err != nil {
					t.Errorf("change %d: %v", n, err)
				}
			})
		}
		cancel()
		<-ended
	})
}

// A supervisor may start before Pacemaker has made its directory. An operator may replace the directory.
func TestADirectoryThatComesLaterOrIsReplacedIsWatched(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "cib")
	file := filepath.Join(dir, "cib.xml")
	write := func() {
		if err := errors.Join(os.WriteFile(file+".new", nil, 0o600), os.Rename(file+".new", file)); err != nil {
			t.Error(err)
		}
	}
	changes := make(chan struct{}, 1)
	go subscribe(t.Context(), file, 10*time.Millisecond, onlyChanges(changes))
	for range 3 {
		<-changes // while there is no directory, changes go by unseen
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	told(t, changes, write)
	if err := errors.Join(os.Rename(dir, dir+".old"), os.Mkdir(dir, 0o700)); err != nil {
		t.Fatal(err)
	}
	told(t, changes, write)
}

// The periodic recheck would notice the file too, but only seconds later.
func TestARelativePathIsWatched(t *testing.T) {
	for _, path := range []string{"records", "./records", "sub//records"} {
		t.Run(path, func(t *testing.T) {
			t.Chdir(t.TempDir())
			if err := os.Mkdir("sub", 0o700); err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), recheckInterval-time.Second)
			defer cancel()
			calls := 0
			watchFile(ctx, path, func(bool) {
				if calls++; calls > 1 {
					cancel()
				} else if err := os.WriteFile(path, nil, 0o600); err != nil {
					t.Error(err)
				}
			})
			if calls < 2 {
				t.Error("the write was not reported")
			}
		})
	}
}

func TestAClusterThatDoesNotAnswerIsUnavailable(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	for name, script := range map[string]string{
		"hangs": "#!/bin/sh\nexec sleep 60\n",
		"fails": "#!/bin/sh\necho 'Could not connect to the CIB: Transport endpoint is not connected' >&2\nexit 102\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, "cibadmin"), []byte(script), 0o700); err != nil {
			t.Fatal(err)
		}
		for _, ask := range []func(ctx context.Context) (any, error){
			func(ctx context.Context) (any, error) { return Pacemaker{}.Query(ctx) },
			func(ctx context.Context) (any, error) {
				return Pacemaker{}.Create(ctx, record.NewlyFenced("h", "", record.Stamp{At: t0}))
			},
		} {
			ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
			if _, err := ask(ctx); !errors.Is(err, ErrUnavailable) {
				t.Errorf("%s: %v", name, err)
			}
			cancel()
		}
	}
}

func TestXPathLiterals(t *testing.T) {
	for s, want := range map[string]string{
		`plain`:   `'plain'`,
		`it's`:    `"it's"`,
		`a"b'c'd`: `concat('a"b',"'",'c',"'",'d')`,
	} {
		if diff := cmp.Diff(want, xpathLiteral(s)); diff != "" {
			t.Error(diff)
		}
	}
}

func FuzzParseSet(f *testing.F) {
	f.Add([]byte(`<cluster_property_set id="nova-evac"><nvpair id="i" name="host-a" value="phase=fenced gen=1 since=2026-03-01T03:00:00Z"/></cluster_property_set>`))
	f.Add([]byte(`<xpath-query><cluster_property_set/></xpath-query>`))
	f.Fuzz(func(t *testing.T, out []byte) {
		pairs, err := parseSet(out)
		if err != nil {
			return
		}
		records, _ := parsePairs(pairs)
		for _, r := range records {
			if strings.HasPrefix(fmt.Sprint(r.Err), "%!") {
				t.Error(r.Err)
			}
		}
	})
}
