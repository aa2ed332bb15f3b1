package httpapi_test

import (
	"context"
	"encoding/base64"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
	"github.com/framedb/framedb/raftstore/state"
)

type dialFunc = func(ctx context.Context, network, addr string) (net.Conn, error)

func withAccess(t testing.TB, access web.Policy) *api {
	t.Helper()
	return newAPI(t, func(cfg *httpapiConfig) {
		var err error
		if cfg.Tokens, err = web.OpenTokens(access, cfg.Logger); err != nil {
			t.Fatal(err)
		}
	})
}

// accessLab is an API on real listeners, with a stored token for each role.
type accessLab struct {
	*api
	tcp, socket string
}

func newAccessLab(t *testing.T, access web.Policy) accessLab {
	lab := accessLab{api: withAccess(t, access), socket: filepath.Join(proctest.TempDir(t), "agent.sock")}
	for role, value := range map[string]string{"reader": readerToken, "writer": writerToken, "admin": adminToken} {
		lab.store.must(t, state.CreateToken{TokenWithValue: wire.TokenWithValue{Token: wire.Token{Name: wire.TokenName(role), Role: role}, Value: value}})
	}

	tcp, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	unix, err := httpapi.ListenUnix(lab.socket)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(filepath.Dir(lab.socket), 0o755); err != nil {
		t.Fatal(err)
	}

	// The handlers do not run, so an admitted request changes nothing and ends at once.
	server := &http.Server{Handler: lab.server.Admission(), ConnContext: httpapi.WithConn}
	go server.Serve(tcp)
	go server.Serve(unix)
	t.Cleanup(func() { server.Close() })

	lab.tcp = tcp.Addr().String()
	return lab
}

// accessCase is a caller, and the role that it must get.
type accessCase struct {
	name     string
	onSocket bool
	header   []string
	role     string // "anyone" for none
}

// checkRoutes sends each route of the table, with the headers of an upgrade.
func (lab accessLab) checkRoutes(t *testing.T, dial dialFunc, c accessCase) {
	t.Helper()
	client := &http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
		if c.onSocket {
			network, addr = "unix", lab.socket
		}
		return dial(ctx, network, addr)
	}}}
	defer client.CloseIdleConnections()

	roles := []string{"anyone", "reader", "writer", "admin"}
	for _, e := range endpoints() {
		if slices.Contains(withOwnGuard, e.String()) {
			continue
		}

		want := http.StatusNoContent
		if isEnough := slices.Index(roles, c.role) >= slices.Index(roles, requiredRole(e)); !isEnough && c.role == "anyone" {
			want = http.StatusUnauthorized
		} else if !isEnough {
			want = http.StatusForbidden
		}

		res, body := sendWith(t, client, e.method, "http://"+lab.tcp+e.path, append(c.header, "Connection", "Upgrade", "Upgrade", "framedb"))
		if res.StatusCode != want {
			t.Errorf("%s, %s: got %d %s, want %d", c.name, e, res.StatusCode, body, want)
		}

		hasAdvice := e.method == http.MethodHead || strings.Contains(body, "framedb token create")
		if challenge := res.Header.Get("WWW-Authenticate"); want == http.StatusUnauthorized && (challenge != "Bearer" || !hasAdvice) {
			t.Errorf("%s, %s: got the challenge %q and %s, want Bearer and the command that makes a token", c.name, e, challenge, body)
		}
	}
}

func sendWith(t *testing.T, client *http.Client, method, url string, header []string) (*http.Response, string) {
	t.Helper()
	r := httptest.NewRequestWithContext(t.Context(), method, url, nil)
	r.RequestURI = ""
	for pair := range slices.Chunk(header, 2) {
		if pair[0] == "Host" {
			r.Host = pair[1]
		}
		r.Header.Set(pair[0], pair[1])
	}

	res, err := client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()

	body, _ := io.ReadAll(res.Body)
	return res, string(body)
}

func bearer(token string) []string { return []string{"Authorization", "Bearer " + token} }

func basic(token string) []string {
	return []string{"Authorization", "Basic " + base64.StdEncoding.EncodeToString([]byte("any:"+token))}
}

func TestEachRouteChecksEachCaller(t *testing.T) {
	for name, c := range map[string]struct {
		access        web.Policy
		own, stranger string // the roles without a token: of the agent's user on loopback, and of anyone else
	}{
		"by default":       {web.Policy{}, "anyone", "anyone"},
		"dev":              {web.Policy{AdmitsOwnUser: true}, "admin", "anyone"},
		"anonymous reader": {web.Policy{Anonymous: web.Reader}, "reader", "reader"},
		"anonymous admin":  {web.Policy{Anonymous: web.Admin}, "admin", "admin"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			lab := newAccessLab(t, c.access)

			for _, caller := range []accessCase{
				{"on loopback", false, nil, c.own},
				{"as localhost", false, []string{"Host", "localhost:5000"}, c.own},
				{"under another name", false, []string{"Host", "frames.example"}, c.stranger},
				{"through a proxy", false, []string{"X-Forwarded-For", "192.0.2.1"}, c.stranger},
				{"on the socket", true, nil, "admin"},
				{"a reader", false, bearer(readerToken), "reader"},
				{"a reader on the socket", true, bearer(readerToken), "reader"},
				{"a writer by Basic", false, basic(writerToken), "writer"},
				{"an admin", false, bearer(adminToken), "admin"},
			} {
				lab.checkRoutes(t, new(net.Dialer).DialContext, caller)
			}

			t.Run("another user", func(t *testing.T) {
				lab.checkRoutes(t, testkit.OtherUserDialer(t), accessCase{"on loopback", false, nil, c.stranger})
				lab.checkRoutes(t, testkit.OtherUserDialer(t), accessCase{"on the socket", true, nil, c.stranger})
				lab.checkRoutes(t, testkit.OtherUserDialer(t), accessCase{"a writer on the socket", true, bearer(writerToken), "writer"})
			})
		})
	}
}

// Each of these requests waits its turn to ask the leader, so one agent stands for all.
func TestEachRouteRefusesAWrongToken(t *testing.T) {
	t.Parallel()
	lab := newAccessLab(t, web.Policy{AdmitsOwnUser: true, Anonymous: web.Admin})
	lab.checkRoutes(t, new(net.Dialer).DialContext, accessCase{"a wrong token", true, basic(noToken), "anyone"})
}

func TestRouteWithoutARoleIsClosed(t *testing.T) {
	a := newAPI(t)
	rec := httptest.NewRecorder()
	a.server.WithoutRole().ServeHTTP(rec, httptest.NewRequest("GET", "/", nil))
	if rec.Code != http.StatusForbidden {
		t.Errorf("got %d, want 403", rec.Code)
	}
}
