package integration

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

// interception handles a request for objects in place of the agent, which it may call.
type interception func(w http.ResponseWriter, r *http.Request, agent http.Handler)

// interceptedBucket returns the store of a bucket for a client with a token. Its first request for objects goes to first.
func interceptedBucket(t *testing.T, a *apitest.API, first interception) *objects.Store {
	target, _ := url.Parse(a.URL)
	agent := httputil.NewSingleHostReverseProxy(target)

	var used atomic.Bool
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Del("Authorization") // the agent does not know the token
		if strings.Contains(r.URL.Path, "/objects") && !used.Swap(true) {
			first(w, r, agent)
		} else {
			agent.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(front.Close)

	tokenFile := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(tokenFile, []byte("secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := client.New(client.Config{Addrs: []string{front.URL}, AddrsOnly: true, TokenFile: tokenFile})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)

	store, err := c.Objects(t.Context(), "corpus")
	if err != nil {
		t.Fatal(err)
	}
	return store
}

func dieAtOnce(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
	conn, _, _ := http.NewResponseController(w).Hijack()
	conn.Close()
}

func dieAfterTheChange(w http.ResponseWriter, r *http.Request, agent http.Handler) {
	r.Header.Del("Expect")
	agent.ServeHTTP(httptest.NewRecorder(), r)
	dieAtOnce(w, r, agent)
}

func refuseWhileStarting(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
	w.WriteHeader(http.StatusServiceUnavailable)
	io.WriteString(w, `{"code": "unavailable", "message": "starting", "retry_after_ms": 1}`)
}

// refuseAtTheEnd answers like an agent that has waited for its database in vain.
func refuseAtTheEnd(w http.ResponseWriter, r *http.Request, _ http.Handler) {
	io.Copy(io.Discard, r.Body)
	w.WriteHeader(http.StatusServiceUnavailable)
	io.WriteString(w, `{"code": "unavailable", "message": "the database cannot be reached"}`)
}

func TestBucketStore(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	a := apitest.StartRemote(t)
	a.Bucket("corpus", mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=0"))
	plain, err := a.Client().Objects(t.Context(), "corpus")
	if err != nil {
		t.Fatal(err)
	}

	data := testkit.Noise("a", 200<<10)
	put := func(store *objects.Store, key objects.Key) error {
		_, err := store.Put(t.Context(), key, bytes.NewReader(data), objects.PutOptions{})
		return err
	}
	open := func(t *testing.T, store *objects.Store, key objects.Key) *objects.Reader {
		r, err := store.Get(t.Context(), key, objects.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { r.Close() })
		return r
	}
	wantData := func(t *testing.T, r io.Reader) {
		if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, data) {
			t.Errorf("got %d bytes and %v, want the %d that were put", len(got), err, len(data))
		}
	}

	for key, fault := range map[objects.Key]interception{"died": dieAtOnce, "starting": refuseWhileStarting} {
		t.Run("waits for an agent that has "+string(key), func(t *testing.T) {
			if err := put(interceptedBucket(t, a, fault), key); err != nil {
				t.Fatal(err)
			}
			wantData(t, open(t, interceptedBucket(t, a, fault), key))
		})
	}

	t.Run("repeats no change that may have happened", func(t *testing.T) {
		if err := put(interceptedBucket(t, a, dieAfterTheChange), "once"); !errors.Is(err, wire.ErrOutcomeUnknown) {
			t.Errorf("put: got %v, want ErrOutcomeUnknown", err)
		}
		if err := interceptedBucket(t, a, dieAfterTheChange).Delete(t.Context(), "once", objects.Condition{}); !errors.Is(err, wire.ErrOutcomeUnknown) {
			t.Errorf("delete: got %v, want ErrOutcomeUnknown", err)
		}
	})

	t.Run("takes no refusal for an unknown outcome", func(t *testing.T) {
		if err := put(interceptedBucket(t, a, refuseAtTheEnd), "refused"); wire.CodeOf(err) != wire.CodeUnavailable {
			t.Errorf("got %v, want ErrUnavailable", err)
		}
	})

	t.Run("sends the checksum with a token", func(t *testing.T) {
		trailer := make(chan string, 1)
		put(interceptedBucket(t, a, func(w http.ResponseWriter, r *http.Request, _ http.Handler) {
			io.Copy(io.Discard, r.Body)
			trailer <- r.Trailer.Get(wire.HeaderChecksum)
		}), "summed")

		if _, err := objects.ParseSum(<-trailer); err != nil {
			t.Errorf("got no checksum in the trailer: %v", err)
		}
	})

	t.Run("keeps the version that it has opened", func(t *testing.T) {
		if err := put(plain, "kept"); err != nil {
			t.Fatal(err)
		}

		r := open(t, plain, "kept")
		if err := plain.Delete(t.Context(), "kept", objects.Condition{}); err != nil {
			t.Fatal(err)
		}
		wantData(t, r)
	})
}
