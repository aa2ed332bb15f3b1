package filerun

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/desttest"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func resumeOptions(t testing.TB, dir string) *Options {
	return &Options{Paths: []string{dir}, Recursive: true, Format: FormatData, Resume: filepath.Join(t.TempDir(), "progress.json")}
}

// beginCall does what Send does up to the first frame, and returns the inputs to send.
func beginCall(t testing.TB, o *Options) (*ledger, []ingestInput) {
	t.Helper()
	p, err := openProgress(o, time.Now())
	must(t, err)

	s := &session{reporter: new(transcript), progress: p, isData: true}
	inputs, err := s.listInputs(t.Context(), o.Paths, o)
	must(t, err)
	inputs, err = p.remaining(t.Context(), inputs)
	must(t, err)

	l := newLedger(p, FileCounts{Left: len(inputs)})
	must(t, l.start([]wire.GroupName{"g"}))
	return l, inputs
}

// finishCall reads each remaining input as one frame that is acknowledged, and returns those inputs.
func finishCall(t testing.TB, o *Options) []ingestInput {
	t.Helper()
	l, inputs := beginCall(t, o)
	for window := range slices.Chunk(inputs, wire.RunWindow) {
		var frames []client.FinishedFrame
		for _, in := range window {
			sum, err := l.progress.sumOf(t.Context(), in)
			if err != nil {
				t.Fatal(err)
			}
			l.begin(in)
			l.identify(sum)
			if l.take(0) {
				frames = append(frames, client.FinishedFrame{Index: l.sent - 1})
			}
			l.end(false)
		}
		_, err := l.finish(frames)
		must(t, err)
	}
	must(t, l.close())
	return inputs
}

func namesOf(inputs []ingestInput) string {
	var names []string
	for _, in := range inputs {
		names = append(names, in.name)
	}
	return strings.Join(names, " ")
}

func TestProgressFindsChangedFiles(t *testing.T) {
	side := strings.Repeat("x", sampleBytes)
	dir := files(t, map[string][]byte{"edited": []byte(side + "a" + side), "longer": nil, "same": nil, "touched": []byte("a"), "removed": nil})
	o := resumeOptions(t, dir)
	o.Format = FormatAuto
	finishCall(t, o)

	must(t, os.Remove(dir+"/removed"))
	for name, text := range map[string]string{"edited": side + "b" + side, "longer": "a", "new": "", "touched": "a"} {
		must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
		must(t, os.Chtimes(filepath.Join(dir, name), time.Time{}, time.Unix(1, 0)))
	}
	for _, want := range []string{"edited longer new", ""} {
		if got := namesOf(finishCall(t, o)); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestProgressAcceptsTheSampleOfAnEarlierRelease(t *testing.T) {
	dir := files(t, map[string][]byte{"copied": []byte("a")})
	o := resumeOptions(t, dir)

	l, inputs := beginCall(t, o)
	l.begin(inputs[0])
	l.identify(objects.SumOf([]byte("1\naa")))
	l.end(false)
	must(t, l.close())

	must(t, os.Chtimes(dir+"/copied", time.Time{}, time.Unix(1, 0)))
	if got := namesOf(finishCall(t, o)); got != "" {
		t.Errorf("got %q, want no file sent again", got)
	}
}

// In each call, frames are acknowledged, fail or stay unfinished in any order, and the writer dies.
func TestProgressContinuesEachFileAtItsOldestUnfinishedFrame(t *testing.T) {
	random := rand.New(rand.NewPCG(5, 6))
	o := resumeOptions(t, files(t, map[string][]byte{"a": make([]byte, 3), "b": nil, "c": make([]byte, 20), "d": {0}}))
	acknowledged := map[string]bool{} // each byte stands for a frame

	for range 100 {
		l, inputs := beginCall(t, o)
		if len(inputs) == 0 {
			must(t, l.close())
			if len(acknowledged) != 24 {
				t.Errorf("got %d acknowledged frames, want 24", len(acknowledged))
			}
			return
		}

		var sent []string
		for _, in := range inputs {
			l.begin(in)
			l.identify(objects.SumOf(nil))
			for index := range in.stamp.size {
				if frame := fmt.Sprint(in.name, index); l.take(index) {
					sent = append(sent, frame)
				} else if !acknowledged[frame] {
					t.Fatalf("frame %s is skipped, want it sent", frame)
				}
			}
			l.end(false)
		}

		for _, i := range random.Perm(len(sent)) {
			frame := client.FinishedFrame{Index: int64(i)}
			switch random.IntN(8) {
			case 0:
				continue
			case 1:
				frame.Failures = []wire.FailedFrame{{Group: "g"}}
			default:
				acknowledged[sent[i]] = true
			}
			_, err := l.finish([]client.FinishedFrame{frame})
			must(t, err)
		}
		l.progress.journal.unlock()
	}
	t.Error("files are left after 100 calls, want none")
}

func TestProgressRefusesForeignFiles(t *testing.T) {
	o := resumeOptions(t, t.TempDir())
	for _, text := range []string{"", "notes\n", `{"name": "x"}`, `{"format": 3, "synced": 1}`, journalPrefix + strings.Repeat("x", 99)} {
		must(t, os.WriteFile(o.Resume, []byte(text), 0o600))
		if _, err := openProgress(o, time.Now()); wire.CodeOf(err) != wire.CodeMalformed {
			t.Errorf("%q: got %v, want it refused", text, err)
		}
		if got, err := os.ReadFile(o.Resume); err != nil || string(got) != text {
			t.Errorf("got %q (%v), want %q", got, err, text)
		}
	}
}

func TestProgressIsKeptBehindALink(t *testing.T) {
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, "a"), []byte("a"), 0o600))
	o := resumeOptions(t, dir)
	must(t, os.Symlink(filepath.Join(dir, "among-the-inputs"), o.Resume))
	desttest.Keeps(t, o.Resume)

	for _, want := range []string{"a", ""} {
		if got := namesOf(finishCall(t, o)); got != want {
			t.Errorf("got the inputs %q, want %q", got, want)
		}
	}
}

func TestProgressRefusesWhatItCannotReadBack(t *testing.T) {
	redirected, err := os.Create(filepath.Join(t.TempDir(), "out"))
	must(t, err)
	defer redirected.Close()
	pipe, _ := desttest.Pipe(t)

	for _, name := range []string{pipe, desttest.Link(t, fmt.Sprint("/proc/self/fd/", redirected.Fd()))} {
		_, err := openProgress(&Options{Resume: name}, time.Now())
		if !strings.Contains(fmt.Sprint(err), "give a regular file") {
			t.Errorf("%s: got %v, want it refused with a remedy", name, err)
		}
	}
}

func TestProgressServesOneCommandAtATime(t *testing.T) {
	o := resumeOptions(t, t.TempDir())
	l, _ := beginCall(t, o)
	defer l.close()

	if _, err := openProgress(o, time.Now()); !errors.Is(err, wire.ErrConflict) {
		t.Errorf("got %v, want a conflict", err)
	}
}

func TestProgressOfFormat1ContinuesAtItsPlace(t *testing.T) {
	dir := files(t, map[string][]byte{"a": {1}, "b": {2}, "c": {3}})
	o := resumeOptions(t, dir)
	old := randomProgress(rand.New(rand.NewPCG(7, 8)))
	old.Inputs, old.Next.Input, old.Next.Index = 3, 1, 5
	old.Digest = objects.SumOf([]byte("\"a\"1\n\x01\x01\"b\"1\n\x02\x02\"c\"1\n\x03\x03"))
	must(t, os.WriteFile(o.Resume, old.encode(), 0o600))

	p, err := openProgress(o, time.Now())
	must(t, err)
	a := ingestInput{path: dir + "/a", name: "a"}
	for _, others := range [][]ingestInput{{a}, {a, a, a}} {
		if _, err := p.remaining(t.Context(), others); !errors.Is(err, wire.ErrInvalidArgument) {
			t.Errorf("got %v, want other inputs refused", err)
		}
	}
	p.journal.unlock()

	for range 2 { // the second call reads format 2
		l, inputs := beginCall(t, o)
		if got := l.progress.find("b").frames; namesOf(inputs) != "b c" || got != 5 || l.progress.latestTimes() != old.Next.Times {
			t.Errorf("got %q from frame %d at %v, want b c from frame 5 at %v", namesOf(inputs), got, l.progress.latestTimes(), old.Next.Times)
		}
		must(t, l.close())
	}
}

func TestProgressRefusesOtherOptions(t *testing.T) {
	o := resumeOptions(t, t.TempDir())
	o.Identity = map[string]string{"source": "a"}
	finishCall(t, o)

	o.Identity = map[string]string{"source": "b"}
	if _, err := openProgress(o, time.Now()); !errors.Is(err, wire.ErrInvalidArgument) {
		t.Errorf("got %v, want it refused", err)
	}
}
