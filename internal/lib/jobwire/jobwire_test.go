package jobwire_test

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/jobwire"
)

func encode(messages ...*jobwire.Message) []byte {
	var text bytes.Buffer
	w := bufio.NewWriter(&text)
	for _, m := range messages {
		jobwire.Write(w, m)
	}
	w.Flush()
	return text.Bytes()
}

func reader(text []byte) *bufio.Reader { return bufio.NewReaderSize(bytes.NewReader(text), 16) }

func TestMessageSurvivesItsBytesAndNeverArrivesInPart(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		sent := &jobwire.Message{
			Op: jobwire.OpResult, ID: rapid.Uint64().Draw(t, "id"), Message: rapid.String().Draw(t, "message"),
			Data: rapid.SliceOf(rapid.Byte()).Draw(t, "data"),
		}
		text := encode(sent)

		r := reader(append(text, text...))
		for range 2 {
			if got, err := jobwire.Read(r); err != nil || got.ID != sent.ID || got.Message != sent.Message || !bytes.Equal(got.Data, sent.Data) {
				t.Fatalf("got %+v and %v, want %+v", got, err, sent)
			}
		}
		if _, err := jobwire.Read(r); err != io.EOF {
			t.Fatalf("got %v after the last message, want EOF", err)
		}

		cut := rapid.IntRange(1, len(text)-1).Draw(t, "cut")
		if _, err := jobwire.Read(reader(text[:cut])); err != io.ErrUnexpectedEOF {
			t.Fatalf("got %v for %d of %d bytes, want an unexpected EOF", err, cut, len(text))
		}
	})
}

func TestMessageAboveTheLimitsIsRefused(t *testing.T) {
	for _, text := range []string{`{"bytes": 1048577}` + "\n", `{"bytes": -1}` + "\n", strings.Repeat(" ", jobwire.MaxLine+1)} {
		if _, err := jobwire.Read(bufio.NewReader(strings.NewReader(text))); !errors.Is(err, wire.ErrTooLarge) {
			t.Errorf("%.30q: got %v, want a refusal", text, err)
		}
	}
}

func FuzzRead(f *testing.F) {
	f.Add(encode(&jobwire.Message{Op: jobwire.OpHello, Hello: &jobwire.Hello{Folder: "docs/"}}, &jobwire.Message{Op: jobwire.OpResult, Data: []byte("a\n")}))
	for _, text := range []string{"", "\n", "null\n", "[]\n", `{"id": -1}` + "\n", `{"bytes": 3}` + "\nab", `{"bytes": 1e9}` + "\n"} {
		f.Add([]byte(text))
	}

	f.Fuzz(func(t *testing.T, text []byte) {
		m, err := jobwire.Read(reader(text))
		if err != nil {
			return
		}

		if again, err := jobwire.Read(reader(encode(m))); len(m.Data) > len(text) || err != nil || !bytes.Equal(again.Data, m.Data) {
			t.Errorf("%q: got %+v, which does not survive its bytes (%v)", text, m, err)
		}
	})
}

func TestResultKeyNamesItsJobAndInput(t *testing.T) {
	if name, input, found := jobwire.SplitResult(jobwire.ResultsFolder("embed") + "docs/a"); !found || name != "embed" || input != "docs/a" {
		t.Errorf("got %q, %q and %v, want embed and docs/a", name, input, found)
	}

	for _, key := range []string{"docs/a", "results/", "results/embed", jobwire.DefinitionKey("embed"), jobwire.FailuresFolder("embed") + "0a", "results//a"} {
		if _, _, found := jobwire.SplitResult(key); found {
			t.Errorf("%q is taken for a result", key)
		}
	}
}
