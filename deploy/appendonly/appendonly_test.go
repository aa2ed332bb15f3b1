package appendonly

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
	"time"
)

const baseAndLog = "file base seq 1 type b\nfile gone seq 1 type h\nfile log seq 2 type i\n"

func write(t *testing.T, listing, log string) (dir string) {
	dir = t.TempDir()
	files := fstest.MapFS{manifest: {Data: []byte(listing)}, "base": {Data: make([]byte, 89)}, "log": {Data: []byte(log)}}
	if err := os.CopyFS(filepath.Join(dir, folder), files); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestInspectTellsTornFromIntactAndEmpty(t *testing.T) {
	commands := strings.Repeat("*1\r\n$4\r\nPING\r\n", 4)
	for _, c := range []struct {
		listing, log string
		torn, intact bool
	}{
		{baseAndLog, commands, false, true},
		{baseAndLog, commands + "\x00", true, false},
		{baseAndLog, "", false, false},
		{"file base seq 1 type b\n", commands, false, false},
		{"file missing seq 1 type b\nfile log seq 1 type i\n", "\x00", false, false},
		{"file ../appendonlydir/log seq 1 type i\n", "\x00", false, false},
	} {
		if got := Inspect(write(t, c.listing, c.log)); got.Torn != c.torn || got.Intact != c.intact {
			t.Errorf("%#v: got %+v", c, got)
		}
	}
}

func TestSuccessorHasTheNewestIntactFiles(t *testing.T) {
	now := time.Now()
	torn := State{Torn: true, Changed: now}
	intact := func(age time.Duration) State { return State{Intact: true, Changed: now.Add(-age)} }

	if got, found := Successor(torn, []State{torn, intact(time.Second), intact(2 * time.Second)}); !found || got != 1 {
		t.Errorf("got %d, %v; want member 1", got, found)
	}
	if got, found := Successor(torn, []State{torn, intact(time.Hour), {Changed: now}}); found {
		t.Errorf("got %d, want neither an outdated nor an empty member", got)
	}
	if got, found := Successor(intact(time.Second), []State{intact(0)}); found {
		t.Errorf("got %d, want an intact master to stay", got)
	}
}

func FuzzRepairCutsOnlyZerosAndKeepsACopy(f *testing.F) {
	f.Add(baseAndLog, "a\x00b\r\n", uint32(0))
	f.Add(baseAndLog, "a\x00b", uint32(200_000))
	f.Add(baseAndLog, "", uint32(64<<10))
	f.Add("file\n\x00", "a", uint32(1))

	f.Fuzz(func(t *testing.T, listing, log string, zeros uint32) {
		log += strings.Repeat("\x00", int(zeros%(1<<20)))
		dir := write(t, listing, log)
		kept, err := Repair(dir)
		if err != nil {
			t.Fatal(err)
		}

		got, _ := os.ReadFile(filepath.Join(dir, folder, "log"))
		isUntouched := string(got) == log
		if want := strings.TrimRight(log, "\x00"); string(got) != want && (listing == baseAndLog || !isUntouched) {
			t.Errorf("got %d bytes, want %d", len(got), len(want))
		}
		if isUntouched && listing == baseAndLog && kept != "" {
			t.Errorf("got the copy %s of intact files, want none", kept)
		}
		if original, _ := os.ReadFile(filepath.Join(kept, "log")); !isUntouched && string(original) != log {
			t.Errorf("got a copy of %d bytes, want %d", len(original), len(log))
		}
	})
}
