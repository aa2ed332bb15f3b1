package httpapi_test

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

// Simple clients send all of a request before they read anything.
func TestRefusedUploadIsReadSoThatItsSenderLearnsWhy(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	a := apitest.Start(t)
	a.BucketWith("corpus", mysqltest.Start(t), wire.Bodies{Node: "n1", Size: "1Ki"})

	data := make([]byte, 2<<20) // more than the socket holds
	const rest = "/v1/framedbs/corpus/objects/a"
	for name, q := range map[string]struct{ network, address, path, framing, body string }{
		"with a length": {"unix", a.Socket, rest, fmt.Sprint("Content-Length: ", len(data)), string(data)},
		"in chunks":     {"unix", a.Socket, rest, "Transfer-Encoding: chunked", fmt.Sprintf("%x\r\n%s\r\n0\r\n\r\n", len(data), data)},
		"by S3":         {"tcp", strings.TrimPrefix(a.S3URL, "http://"), "/corpus/a", fmt.Sprint("Content-Length: ", 16<<20), string(make([]byte, 16<<20))},
	} {
		t.Run(name, func(t *testing.T) {
			conn, err := net.Dial(q.network, q.address)
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()

			fmt.Fprintf(conn, "PUT %s HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n%s\r\n\r\n", q.path, q.framing)
			if _, err := io.WriteString(conn, q.body); err != nil {
				t.Fatalf("got %v while sending, want the agent to read it all", err)
			}

			res, err := http.ReadResponse(bufio.NewReader(conn), nil)
			if err != nil {
				t.Fatal(err)
			}
			defer res.Body.Close()
			if res.StatusCode != http.StatusInsufficientStorage {
				t.Errorf("got %s, want 507", res.Status)
			}
		})
	}

	t.Run("by the Go client", func(t *testing.T) {
		store, err := a.Client().Objects(t.Context(), "corpus")
		if err != nil {
			t.Fatal(err)
		}

		for i := range 100 {
			var source io.Reader = bytes.NewReader(data)
			var opts objects.PutOptions
			if i%2 == 0 {
				opts.Size = new(int64(len(data)))
			} else {
				source = io.MultiReader(source) // hides its length
			}
			if _, err := store.Put(t.Context(), "a", source, opts); !errors.Is(err, wire.ErrDiskFull) {
				t.Fatalf("put %d: got %v, want disk_full", i, err)
			}
		}
	})
}

func TestSlowUploadsIntoABucketLeaveOtherCallsWorking(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	a := apitest.Start(t)
	a.Bucket("corpus", mysqltest.Start(t))

	// The agent asks for a body when it has reserved the memory for it.
	for i := range 200 {
		conn, err := net.Dial("unix", a.Socket)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()

		fmt.Fprintf(conn, "PUT /v1/framedbs/corpus/objects/%d HTTP/1.1\r\nHost: agent\r\nExpect: 100-continue\r\nTransfer-Encoding: chunked\r\n\r\n", i)
		if status, err := bufio.NewReader(conn).ReadString('\n'); !strings.Contains(status, "100") {
			t.Fatalf("upload %d: got %q and %v, want that it may send", i, status, err)
		}
	}

	store, err := a.Client().Objects(t.Context(), "corpus")
	if err != nil {
		t.Fatal(err)
	}
	for _, size := range []int{1, 1 << 20} {
		if _, err := store.Put(t.Context(), "a", bytes.NewReader(make([]byte, size)), objects.PutOptions{}); err != nil {
			t.Fatal(err)
		}
		if got, _, err := store.ReadAll(t.Context(), "a", 1<<20); err != nil || len(got) != size {
			t.Errorf("got %d bytes and %v, want %d", len(got), err, size)
		}
	}
}
