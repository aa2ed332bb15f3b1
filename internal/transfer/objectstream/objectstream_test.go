package objectstream

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

type upload struct {
	Upload
	data string
}

// readUploads returns the complete entries, and nil for the end of the stream.
func readUploads(in io.Reader) (all []upload, err error) {
	for r := NewReader(in); ; {
		line, err := r.Upload()
		if err == io.EOF {
			return all, nil
		} else if err != nil {
			return all, err
		}

		data := make([]byte, line.Size)
		if err := r.Bytes(data); err != nil {
			return all, err
		}
		all = append(all, upload{line, string(data)})
	}
}

// writeUploads also returns how many entries end at each offset at which one ends.
func writeUploads(all []upload) (stream []byte, ends map[int]int) {
	var out bytes.Buffer
	w, ends := NewWriter(&out), map[int]int{0: 0}
	for i, u := range all {
		w.Upload(u.Upload, []byte(u.data))
		ends[out.Len()] = i + 1
	}
	return out.Bytes(), ends
}

// randomUploads has keys and bytes that look like parts of a stream.
func randomUploads(random *rand.Rand) (all []upload) {
	pieces := []string{"a", "/", "\n", `"`, `\`, "ü", "\u2028", "\ufffd", `\ufffd`, "😀", "\x00", "<", " ", `{"key":"x","size":1}` + "\n"}
	text := func() string {
		var b strings.Builder
		for range random.IntN(6) {
			b.WriteString(pieces[random.IntN(len(pieces))])
		}
		return b.String()
	}

	for range random.IntN(5) {
		u := upload{Upload: Upload{Key: objects.Key(text()), ContentType: text()}, data: text() + "\xff"[:random.IntN(2)]}
		u.Size = int64(len(u.data))
		if random.IntN(2) == 0 {
			sum := objects.SumOf([]byte(u.data))
			u.Sum = &sum
		}
		all = append(all, u)
	}
	return all
}

func TestStreamKeepsItsEntriesHoweverItIsSplit(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 300 {
		want := randomUploads(random)
		stream, _ := writeUploads(want)

		if got, err := readUploads(iotest.OneByteReader(bytes.NewReader(stream))); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%q: got %+v, %v; want %+v", stream, got, err, want)
		}
	}
}

func TestStreamThatIsCutYieldsExactlyItsCompleteEntries(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	for range 10 {
		all := randomUploads(random)
		stream, ends := writeUploads(all)

		var want []upload
		for cut := range len(stream) + 1 {
			complete, isBetween := ends[cut]
			if complete > 0 {
				want = all[:complete]
			}

			got, err := readUploads(bytes.NewReader(stream[:cut]))
			if !reflect.DeepEqual(got, want) || isBetween != (err == nil) {
				t.Fatalf("%q: got %+v, %v; want %+v, and an error unless it ends between two entries", stream[:cut], got, err, want)
			}
		}
	}
}

func TestStreamRefusesBadLinesBeforeTheirBytes(t *testing.T) {
	const good = `{"key":"a","size":1}` + "\nx"
	for line, want := range map[string]wire.Code{
		``:                                 wire.CodeMalformed,
		`null`:                             wire.CodeMalformed,
		`[]`:                               wire.CodeMalformed,
		`{"key":"b"}`:                      wire.CodeMalformed,
		`{"key":"b","size":-1}`:            wire.CodeMalformed,
		`{"key":"b","size":1.5}`:           wire.CodeMalformed,
		`{"key":"b","size":0}{}`:           wire.CodeMalformed,
		`{"key":"b","size":0,"ttl":1}`:     wire.CodeMalformed,
		`{"size":0,"checksum":"12"}`:       wire.CodeMalformed,
		`{"key":"b","size":131073}`:        wire.CodeTooLarge,
		`{"size":9223372036854775807}`:     wire.CodeTooLarge,
		strings.Repeat(" ", MaxLine) + "1": wire.CodeMalformed,
	} {
		if got, err := readUploads(strings.NewReader(good + line + "\n" + good)); len(got) != 1 || wire.CodeOf(err) != want {
			t.Errorf("%.40s: got %d entries and %v, want one and the code %s", line, len(got), err, want)
		}
	}

	got, err := readUploads(strings.NewReader(strings.Repeat(good, MaxObjects+1)))
	if len(got) != MaxObjects || wire.CodeOf(err) != wire.CodeTooLarge {
		t.Errorf("got %d entries and %v, want %d and too_large", len(got), err, MaxObjects)
	}
}

func TestStreamDoesNotRepairAKey(t *testing.T) {
	for key, isValid := range map[string]bool{"a\xff": false, `a\udc80`: false, "\ufffd\\ud800": false, "a\ufffd": true, `a\uFFFD`: true} {
		got, err := readUploads(strings.NewReader(fmt.Sprintf(`{"key":"%s","size":0}`+"\n", key)))
		if err != nil || (got[0].Key.Validate() == nil) != isValid {
			t.Errorf("%q: got %+v, %v; want a key that is valid: %v", key, got, err, isValid)
		}
	}
}

func FuzzReader(f *testing.F) {
	random := rand.New(rand.NewPCG(5, 6))
	for range 10 {
		stream, _ := writeUploads(randomUploads(random))
		f.Add(stream)
	}
	f.Add([]byte(`{"key":"a","size":0,"error":{"code":"not_found"}}` + "\n"))

	f.Fuzz(func(t *testing.T, stream []byte) {
		if d, err := NewReader(bytes.NewReader(stream)).Download(); err == nil && (d.Size < 0 || d.Size > MaxGetObject) {
			t.Fatalf("got a download of %d bytes", d.Size)
		}

		all, err := readUploads(bytes.NewReader(stream))
		if code := wire.CodeOf(err); err != nil && code != wire.CodeMalformed && code != wire.CodeTooLarge {
			t.Fatalf("got %v, want malformed or too_large", err)
		}

		// What the agent would store must survive a second trip.
		for _, u := range all {
			if u.Size > MaxPutObject || !bytes.Contains(stream, []byte(u.data)) {
				t.Fatalf("got %d bytes that the stream does not allow", u.Size)
			}
			if u.Key.Validate() != nil || len(u.ContentType) > objects.MaxContentType {
				continue
			}

			again, _ := writeUploads([]upload{u})
			if got, err := readUploads(bytes.NewReader(again)); err != nil || !reflect.DeepEqual(got, []upload{u}) {
				t.Fatalf("got %+v, %v; want %+v", got, err, u)
			}
		}
	})
}
