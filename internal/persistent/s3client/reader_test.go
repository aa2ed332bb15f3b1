package s3client

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

func readerOf(t *testing.T, serve http.HandlerFunc) *Reader {
	t.Helper()
	server := proctest.Serve(t, serve)

	r, err := NewReader(Target{Name: "lake", Endpoint: server.Listener.Addr().String(), Bucket: "lake", Insecure: true, Anonymous: true}, 1)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.Close)
	return r
}

func secondHalf() Section {
	return Section{Key: "a", Size: 8, Offset: 4, Length: 4, IsVersion: func(Object) bool { return true }}
}

func TestReaderAsksForItsSection(t *testing.T) {
	r := readerOf(t, func(w http.ResponseWriter, req *http.Request) {
		http.ServeContent(w, req, "", time.Now(), strings.NewReader("headtail"))
	})

	body, err := r.Open(t.Context(), secondHalf())
	if err != nil {
		t.Fatal(err)
	}
	defer body.Close()

	if got, err := io.ReadAll(body); string(got) != "tail" {
		t.Errorf("got %q and %v, want tail", got, err)
	}
}

func TestReaderRefusesAResponseThatIgnoresTheRange(t *testing.T) {
	r := readerOf(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Last-Modified", "Mon, 02 Jan 2006 15:04:05 GMT")
		io.WriteString(w, "headtail")
	})

	if body, err := r.Open(t.Context(), secondHalf()); err == nil {
		body.Close()
		t.Error("got the start of the object as its second half, want an error")
	}
}

func TestReaderIsThrottledAfterSlowDown(t *testing.T) {
	r := readerOf(t, func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
		io.WriteString(w, "<Error><Code>SlowDown</Code></Error>")
	})
	if _, err := r.Open(t.Context(), secondHalf()); err == nil {
		t.Fatal("got the object, want an error")
	}

	transport, isThrottled := r.client.versions.next.(*throttle)
	if !isThrottled || transport.limit != minReads {
		t.Errorf("got a transport of the type %T that has not slowed down, want a limit of %d reads", r.client.versions.next, minReads)
	}
}
