package httpapi_test

import (
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

// acceptFrom returns the server's end of a connection to a unix socket.
func acceptFrom(t *testing.T, dial dialFunc) *net.UnixConn {
	t.Helper()
	socket := filepath.Join(proctest.TempDir(t), "socket")
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: socket})
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()

	for _, path := range []string{filepath.Dir(socket), socket} {
		if err := os.Chmod(path, 0o777); err != nil {
			t.Fatal(err)
		}
	}

	client, err := dial(t.Context(), "unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })

	server, err := listener.AcceptUnix()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Close() })
	return server
}

// sharedMemoryRole returns what the caller without a token may do on the socket of shared memory.
func sharedMemoryRole(t *testing.T, anonymousRole string, from *net.UnixConn) string {
	t.Helper()
	role, err := web.ParseAnonymousRole(anonymousRole)
	if err != nil {
		t.Fatal(err)
	}

	tokens, err := web.OpenTokens(web.Policy{Anonymous: role}, nil)
	if err != nil {
		t.Fatal(err)
	}

	switch mayWrite, err := tokens.Admit(from, ""); {
	case wire.CodeOf(err) == wire.CodeUnauthorized:
		return "none"
	case err != nil:
		return err.Error()
	case mayWrite:
		return "writer"
	}
	return "reader"
}

func TestSharedMemoryAdmitsTheAgentsUser(t *testing.T) {
	if got := sharedMemoryRole(t, "none", acceptFrom(t, new(net.Dialer).DialContext)); got != "writer" {
		t.Errorf("got %s, want writer", got)
	}
}

func TestSharedMemoryGivesAnotherUserTheAnonymousRole(t *testing.T) {
	from := acceptFrom(t, testkit.OtherUserDialer(t))
	for _, role := range []string{"none", "reader", "writer"} {
		if got := sharedMemoryRole(t, role, from); got != role {
			t.Errorf("got %s, want %s", got, role)
		}
	}
}

// A login without a token is an admin's.
func TestAnonymousReaderGetsNoLogin(t *testing.T) {
	a := withAccess(t, web.Policy{Anonymous: web.Reader})
	sameJSON(t, a.post("/v1/login", "").want(t, 200).body, "{}")
}
