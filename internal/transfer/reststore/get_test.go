package reststore

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

func TestRangeOfAKnownLengthTakesOneRequest(t *testing.T) {
	t.Parallel()
	const content = "0123456789"
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		sum := objects.SumOf([]byte(content))
		w.Header().Set(wire.HeaderChecksum, sum.String())
		w.Header().Set("ETag", sum.ETag())
		http.ServeContent(w, r, "", time.Time{}, strings.NewReader(content))
	}))
	defer server.Close()
	store := objects.New(New(Config{Base: server.URL, HTTP: server.Client(), ID: "corpus"}))

	for _, c := range []struct {
		offset, length int64
		want           string
		requests       int32
	}{{2, 3, "234", 1}, {8, 100, "89", 1}, {-2, 1, "8", 2}, {7, -1, "789", 2}, {7, 1<<63 - 1, "789", 2}} {
		r, err := store.Get(t.Context(), "o", objects.GetOptions{Range: &objects.Range{Offset: c.offset, Length: c.length}})
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(r)
		r.Close()

		if n := requests.Swap(0); err != nil || string(got) != c.want || r.Info().Size != 10 || n != c.requests {
			t.Errorf("got %q of %d bytes and %v after %d requests, want %+v", got, r.Info().Size, err, n, c)
		}
	}
}

func TestRangeReportsDamageAtItsFirstRead(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodHead {
			w.Header().Set(wire.HeaderChecksum, objects.SumOf(nil).String())
			w.Header().Set("Content-Length", "10")
			return
		}
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusInternalServerError)
		var failure wire.Failure
		failure.Code, failure.Message = wire.CodeCorrupt, "it is damaged"
		json.NewEncoder(w).Encode(failure)
	}))
	defer server.Close()
	store := objects.New(New(Config{Base: server.URL, HTTP: server.Client(), ID: "corpus"}))

	r, err := store.Get(t.Context(), "o", objects.GetOptions{Range: &objects.Range{Offset: 2, Length: 3}})
	if err != nil {
		t.Fatalf("got %v, want the object's metadata", err)
	}
	defer r.Close()

	if _, err := io.ReadAll(r); !errors.Is(err, wire.ErrCorrupt) {
		t.Errorf("got %v, want ErrCorrupt", err)
	}
}
