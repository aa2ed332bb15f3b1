package httpapi_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/api/groupapi"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/raftstore/state"
)

// idleConsumers has no frames of its own. It echoes what a consumer with acknowledgements
// sends, and gives any other consumer one frame.
type idleConsumers struct{ groupapi.Consumers }

func (idleConsumers) Serve(_ context.Context, conn net.Conn, in *bufio.Reader) {
	defer conn.Close()
	io.Copy(conn, in)
}

func (idleConsumers) Each(ctx context.Context, _ wire.Consume, count int, f func(wire.ConsumedFrame, []byte) error) error {
	if err := f(wire.ConsumedFrame{}, []byte("frame")); err != nil || count == 1 {
		return err
	}
	<-ctx.Done()
	return nil
}

// serveOn serves the API on l until the test ends, and returns its address.
func (a *api) serveOn(l net.Listener, err error) string {
	if err != nil {
		a.t.Fatal(err)
	}
	go a.server.Serve(l)
	return l.Addr().String()
}

// begin sends the head of a request on a new connection.
func begin(t *testing.T, addr, request, token string, headers ...string) (net.Conn, *bufio.Reader) {
	t.Helper()
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(time.Minute))
	headers = append(headers, "Host: "+addr, "Authorization: Bearer "+token)
	fmt.Fprintf(conn, "%s HTTP/1.1\r\n%s\r\n\r\n", request, strings.Join(headers, "\r\n"))
	return conn, bufio.NewReader(conn)
}

func response(t *testing.T, in *bufio.Reader, status int) *http.Response {
	t.Helper()
	res, err := http.ReadResponse(in, nil)
	if err != nil || res.StatusCode != status {
		t.Fatalf("%+v, %v; want status %d", res, err, status)
	}
	return res
}

var upgrade = []string{"Connection: Upgrade", "Upgrade: " + wire.ConsumeProtocol}

func TestRevokedTokenLosesItsRequests(t *testing.T) {
	t.Parallel()
	for name, walter := range map[string]string{"removed": "", "lowered": "walter reader " + writerToken, "replaced": "walter writer " + noToken} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, tokens, file := withTokens(t, tokenFile, func(cfg *httpapiConfig) { cfg.Consumers = idleConsumers{} })
			addr := a.populate().serveOn(net.Listen("tcp", "127.0.0.1:0"))
			_, consumer := begin(t, addr, "GET /v1/consume", writerToken, upgrade...)
			response(t, consumer, 101)
			kept, other := begin(t, addr, "GET /v1/consume", adminToken, upgrade...)
			response(t, other, 101)
			_, viewer := begin(t, addr, "GET /v1/consume?source=cam-1", writerToken)
			frames := response(t, viewer, 200)
			_, watcher := begin(t, addr, "GET /v1/events", writerToken)
			events := response(t, watcher, 200)
			_, camera := begin(t, addr, "POST /v1/ingest/cam-1", writerToken, "Content-Type: video/x-motion-jpeg", "Transfer-Encoding: chunked")
			_, waiter := begin(t, addr, fmt.Sprint("GET /v1/sources/later?index=", a.store.View().Index()), readerToken)
			testkit.Until(t, "all requests run", func() error {
				if page := a.get("/metrics").body; !strings.Contains(page, "framedb_http_requests_in_flight 7\n") {
					return fmt.Errorf("%s", page)
				}
				return nil
			})

			rewrite(t, file, walter+"\nada admin "+adminToken)
			tokens.Reload()
			for desc, rest := range map[string]io.Reader{"consumer": consumer, "frames": frames.Body, "events": events.Body} {
				if _, err := io.Copy(io.Discard, rest); err != nil {
					t.Fatalf("%s: %v", desc, err)
				}
			}
			response(t, camera, 401)
			a.store.must(t, state.CreateMapping{Source: "later", NodeTag: "node-1"})
			response(t, waiter, 401)
			fmt.Fprintln(kept, "ping")
			if line, err := other.ReadString('\n'); line != "ping\n" {
				t.Errorf("the consumer of another token: %q, %v", line, err)
			}
		})
	}
}
