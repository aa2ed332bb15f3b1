package filerun

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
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

func (r *progressRecord) encode() []byte {
	text, _ := json.MarshalIndent(r, "", "  ")
	return append(text, '\n')
}
