package buckettest

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

// WantErrorCode expects an error with a code.
func WantErrorCode(t testing.TB, what string, err error, want wire.Code) {
	t.Helper()
	if got := wire.CodeOf(err); got != want {
		t.Errorf("%s: got %v, want the code %q", what, err, want)
	}
}

// WantWords expects an error with a code, whose text has some words.
func WantWords(t testing.TB, err error, code wire.Code, words string) {
	t.Helper()
	if wire.CodeOf(err) != code || !strings.Contains(fmt.Sprint(err), words) {
		t.Errorf("got %v, want the code %q and the words %q", err, code, words)
	}
}

// WantNoise expects an object of PutNoise.
func WantNoise(t testing.TB, store *objects.Store, key objects.Key, size int64) {
	t.Helper()
	got, _, err := store.ReadAll(t.Context(), key, size)
	if err != nil || !bytes.Equal(got, testkit.Noise(string(key), size)) {
		t.Errorf("%s: got %d bytes and %v, want the %d that were put", key, len(got), err, size)
	}
}

// WantBodies expects a number of files of bodies.
func WantBodies(t testing.TB, b *Bucket, want int) {
	t.Helper()
	if got := Bodies(t, b.Dir.Path()); len(got) != want {
		t.Errorf("got the files %v, want %d", got, want)
	}
}
