package apitest

import (
	"context"
	"net"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/token"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/transfer/localconn"
	"github.com/framedb/framedb/internal/transfer/reststore"
)

// Way is how a program's gets and puts reach an agent on its unix socket.
type Way string

// The ways.
const (
	OverHTTP       Way = "http"
	OverConnection Way = "connection"
)

// EachWay runs a subtest for each way.
func EachWay(t *testing.T, test func(*testing.T, Way)) {
	for _, way := range []Way{OverHTTP, OverConnection} {
		t.Run(string(way), func(t *testing.T) { test(t, way) })
	}
}

// Transport reaches an agent's socket on one way. It never leaves the local connection for a slow agent.
type Transport struct {
	// Requests counts those over HTTP, without the upgrades.
	Requests atomic.Int64

	http  *http.Client
	local *localconn.Pool
}

// To returns a transport whose connections end with the test. secret may be nil.
func (w Way) To(t testing.TB, socket string, secret *token.File) *Transport {
	plain := &http.Transport{MaxIdleConnsPerHost: 16, ExpectContinueTimeout: testkit.PollTimeout}
	plain.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}
	t.Cleanup(plain.CloseIdleConnections)

	tr := &Transport{http: secret.Client(&http.Client{Transport: plain})}
	if w == OverConnection {
		tr.local = &localconn.Pool{Token: secret, Patience: testkit.PollTimeout}
		tr.local.Agent = func(context.Context) (localconn.Agent, localconn.Guard) {
			return localconn.Agent{Socket: socket}, func(ctx context.Context) (context.Context, func()) { return ctx, func() {} }
		}
		t.Cleanup(tr.local.CloseIdle)
	}
	return tr
}

// RoundTrip implements http.RoundTripper.
func (tr *Transport) RoundTrip(req *http.Request) (*http.Response, error) {
	tr.Requests.Add(1)
	return tr.http.Transport.RoundTrip(req)
}

// LocalConnections implements localconn.Provider.
func (tr *Transport) LocalConnections() *localconn.Pool { return tr.local }

// Backend returns the objects of an instance.
func (tr *Transport) Backend(id wire.FrameDBID) *reststore.Backend {
	return reststore.New(reststore.Config{Base: "http://agent", HTTP: &http.Client{Transport: tr}, ID: id})
}
