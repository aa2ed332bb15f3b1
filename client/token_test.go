package client_test

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
)

// Authorization errors are returned immediately, without trying another agent.
func TestAuthErrorsAreNotRetried(t *testing.T) {
	t.Parallel()
	for _, want := range []*wire.Error{wire.ErrUnauthorized, wire.ErrForbidden} {
		first, other := newFakeAgent(t, refuse(want.Code, 0)), newFakeAgent(t, refuse(want.Code, 0))
		c := newClient(t, client.Config{}, first, other)
		if _, err := c.LabelNode(t.Context(), "n1", "x"); !errors.Is(err, want) {
			t.Errorf("got %v, want %s", err, want.Code)
		}
		if n := len(first.got()) + len(other.got()); n != 1 {
			t.Errorf("%s: agents were asked %d times, want 1", want.Code, n)
		}
	}
}

// Replacing the token while a program runs fails no call, including uploads.
func TestTokenReplacementFailsNoCall(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "token")
	token := "first"
	write := func() {
		if err := os.WriteFile(file, []byte(token+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write()
	f := newFakeAgent(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer "+token {
			refuse(wire.CodeUnauthorized, 0)(w, r)
			return
		}
		ok(ingest.Line{})(w, r)
	})
	c := newClient(t, client.Config{TokenFile: file}, f)
	frames := []ingest.Frame{{Sizes: []ingest.Size{{Name: "8x8", Data: []byte("pixels")}}}}
	for _, token = range []string{"first", "second"} {
		write()
		if _, err := c.Ingest(t.Context(), "cam", frames, client.IngestOptions{}); err != nil {
			t.Errorf("with the %s token: %v", token, err)
		}
	}
	got := f.got()
	if len(got) != 3 || got[1].body != got[2].body || got[2].body == "" {
		t.Errorf("the agent got %q", got)
	}
}
