package filerun

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

func randomProgress(random *rand.Rand) progressRecord {
	text := func() string { return []string{"", "a.mp4", "\"}\n", "größe \x1b[2J"}[random.IntN(4)] }
	r := progressRecord{Format: progressFormat, Options: map[string]string{"source": text()}, Inputs: random.IntN(1e6), Digest: objects.SumOf([]byte(text())), Groups: []wire.GroupName{"g"}}
	times := videoTimes{End: time.Unix(random.Int64N(1e11), random.Int64N(1e9)).UTC(), Begun: random.IntN(2) == 0, Shift: time.Duration(random.Uint64()), Shifted: random.IntN(2) == 0}
	r.Next = place{Input: random.IntN(r.Inputs + 1), Index: random.Int64(), Times: times, Failure: text()}
	return r
}

func TestProgressIsReadOnlyWhenWhole(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 50 {
		want := randomProgress(random)
		text := want.encode()
		if got, err := parseProgress(text); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%s is read as %+v: %v", text, got, err)
		}
		for n := range len(text) - 1 {
			if _, err := parseProgress(text[:n]); err == nil || err.Error() != "it is cut off" {
				t.Fatalf("%s: %v", text[:n], err)
			}
		}
	}
	for reason, change := range map[string]func(*progressRecord){
		"later version": func(r *progressRecord) { r.Format++ },
		"lacks a field": func(r *progressRecord) { r.Groups = nil },
		"outside":       func(r *progressRecord) { r.Next.Input = r.Inputs + 1 },
		"too large":     func(r *progressRecord) { r.Next.Failure = strings.Repeat("x", maxProgress) },
	} {
		r := randomProgress(random)
		change(&r)
		if _, err := parseProgress(r.encode()); err == nil || !strings.Contains(err.Error(), reason) {
			t.Errorf("%s: %v", reason, err)
		}
	}
}

func TestProgressDigestSeesBothEndsOfAFile(t *testing.T) {
	middle, seen := strings.Repeat("x", 2*sampleBytes), map[objects.Sum]bool{}
	for _, text := range []string{"a" + middle + "a", "b" + middle + "a", "a" + middle + "b", "a" + middle + "xa"} {
		path := filepath.Join(files(t, map[string][]byte{"v": []byte(text)}), "v")
		sum, err := digestOf(t.Context(), []ingestInput{{path: path, name: "v"}})
		if err != nil || seen[sum] {
			t.Errorf("file %d has the digest of an earlier one: %v", len(seen), err)
		}
		seen[sum] = true
	}
}

func FuzzProgress(f *testing.F) {
	r := randomProgress(rand.New(rand.NewPCG(3, 4)))
	for _, seed := range [][]byte{r.encode(), append(r.encode(), '}'), []byte("null"), []byte(`{"format":1,"next":{"input":-1}}`), []byte(`{"\u001b":1}`)} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		r, err := parseProgress(text)
		if err != nil {
			if strings.ContainsRune(err.Error(), '\x1b') {
				t.Errorf("the error controls the terminal: %q", err)
			}
			return
		}
		again, err := parseProgress(r.encode())
		if r.Next.Input < 0 || r.Next.Input > r.Inputs || r.Next.Index < 0 || err != nil || !bytes.Equal(again.encode(), r.encode()) {
			t.Errorf("%+v is read again as %+v: %v", r, again, err)
		}
	})
}

// Each call sends some frames, of which the first ones are finished, and then dies.
func TestProgressContinuesAtTheOldestUnfinishedFrame(t *testing.T) {
	random, path := rand.New(rand.NewPCG(5, 6)), filepath.Join(t.TempDir(), "progress.json")
	lengths, all := []int64{3, 0, 7, 1, 0, 0, 4, 0}, "0/0 0/1 0/2 2/0 2/1 2/2 2/3 2/4 2/5 2/6 3/0 6/0 6/1 6/2 6/3"
	record := randomProgress(random)
	record.Inputs, record.Next = len(lengths), place{Times: record.Next.Times}
	var finished []string
	for record.Next.Input < len(lengths) {
		p := &progressFile{path: path, record: record, places: []place{record.Next}}
		var sent []string
		for input := record.Next.Input; input < len(lengths); input++ {
			for index := range lengths[input] {
				if p.take(index) {
					sent = append(sent, fmt.Sprintf("%d/%d", input, index))
				}
			}
			p.endInput(record.Next.Times, nil)
		}
		n := random.IntN(min(len(sent), 4) + 1)
		if err := errors.Join(p.begin(record.Groups), p.save(int64(n/2)), p.save(int64(n))); err != nil {
			t.Fatal(err)
		}
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if record, err = parseProgress(text); err != nil {
			t.Fatal(err)
		}
		finished = append(finished, sent[:n]...)
	}
	if got := strings.Join(finished, " "); got != all {
		t.Errorf("the calls finish %s", got)
	}
}
