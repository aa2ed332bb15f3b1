package filerun

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/objects"
)

func randomJournal(random *rand.Rand) journalContent {
	old := randomProgress(random)
	c := journalContent{job: jobRecord{strings.Repeat("a", 16), old.Options, old.Groups, old.Next.Times, old.Next.Failure}}
	for _, name := range []string{"a b.txt", "\"\n\\", "größe\xff"} {
		r := fileRecord{
			name: name, state: []fileState{stateBegun, stateFailed, stateDone}[random.IntN(3)], frames: random.Int64(),
			stamp: fileStamp{random.Int64(), int64(random.Uint64())}, sum: objects.SumOf(fmt.Append(nil, random.Int())),
		}
		if random.IntN(2) == 0 {
			r.video = &videoSpan{Before: old.Next.Times}
		}
		c.put(r)
	}
	return c
}

func TestJournalIsReadOnlyWhenWhole(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 5 {
		want := randomJournal(random)
		text := want.encode()
		copy(text, encodeHead(int64(len(text)), true))
		if got, err := parseJournal(string(text)); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("got %+v (%v), want %+v", got, err, want)
		}

		for n := range text {
			flipped := bytes.Clone(text)
			flipped[n] ^= 1 << random.IntN(8)
			for _, damaged := range []string{string(text[:n]), string(flipped), string(text) + string(text[n:])} {
				if _, err := parseJournal(damaged); err == nil {
					t.Fatalf("got no error for %q", damaged)
				}
			}
		}
	}
}

func TestJournalIgnoresWhatACrashHasTorn(t *testing.T) {
	want := randomJournal(rand.New(rand.NewPCG(3, 4)))
	whole := fileRecord{name: "a b.txt", state: stateDone}
	text := string(whole.appendTo(want.encode()))
	want.put(whole)

	line := string((&fileRecord{name: "torn", state: stateDone}).appendTo(nil))
	for n := range line {
		for _, tail := range []string{line[:n], line[:n] + "\x00\x00\n" + line} {
			if got, err := parseJournal(text + tail); err != nil || !reflect.DeepEqual(got, want) {
				t.Fatalf("with %q: got %+v (%v), want %+v", tail, got, err, want)
			}
		}
	}
}

// The second argument gets a valid checksum, so that the parser of records sees it.
func FuzzJournal(f *testing.F) {
	c := randomJournal(rand.New(rand.NewPCG(5, 6)))
	f.Add(string(c.encode()), `done 1 2 3 000102030405060708090a0b0c0d0e0f {} "a"`)
	f.Fuzz(func(t *testing.T, text, line string) {
		want, err := parseJournal(string(appendLine([]byte(text), "%s", line)))
		if err != nil {
			return
		}
		if got, err := parseJournal(string(want.encode())); err != nil || !bytes.Equal(got.encode(), want.encode()) {
			t.Errorf("got %+v (%v), want %+v", got, err, want)
		}
	})
}
