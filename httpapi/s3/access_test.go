package s3_test

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7/pkg/signer"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/httpapi/s3"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/raftstore/state"
)

// signedBy is a caller of TestEachOperationChecksItsCaller.
type signedBy struct{ key, secret string }

func startWithAccess(t *testing.T, access web.Policy) *apitest.API {
	tokens, err := web.OpenTokens(access, nil)
	check(t, err)

	api := apitest.StartWith(t, func(cfg *httpapi.Config) { cfg.Tokens = tokens })
	for _, role := range []string{"reader", "writer"} {
		api.Propose(state.CreateToken{TokenWithValue: wire.TokenWithValue{Token: wire.Token{Name: wire.TokenName(role), Role: role}, Value: secretOf(role)}})
	}
	return api
}

// checkOperations sends each operation. The bucket does not exist, so an admitted call changes nothing.
func checkOperations(t *testing.T, api *apitest.API, dial func(context.Context, string, string) (net.Conn, error), by signedBy, role string) {
	t.Helper()
	client := &http.Client{Transport: &http.Transport{DialContext: dial}}
	defer client.CloseIdleConnections()

	for _, op := range s3.Requests() {
		if op.Name == "CreateBucket" && role != "" {
			continue // it has rules of its own
		}

		r := httptest.NewRequestWithContext(t.Context(), op.Method, api.S3URL+op.Target, nil)
		r.RequestURI = ""
		r.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
		if op.Copies {
			r.Header.Set("X-Amz-Copy-Source", "/b/other")
		}
		res, err := client.Do(signer.SignV4(*r, by.key, by.secret, "", "us-east-1"))
		check(t, err)
		res.Body.Close()

		isRead := op.Method == http.MethodGet || op.Method == http.MethodHead
		needsAdmin := !isRead && (op.Name == "DeleteBucket" || strings.Contains(op.Name, "Lifecycle"))
		if want := role == "" || (role == "reader" && !isRead) || (role == "writer" && needsAdmin); want != (res.StatusCode == http.StatusForbidden) {
			t.Errorf("%s by %q: got %s, want refused %v", op.Name, by.key, res.Status, want)
		}
	}
}

func TestEachOperationChecksItsCaller(t *testing.T) {
	unsigned, anyKeys := signedBy{}, signedBy{"any", "any"}

	for name, c := range map[string]struct {
		access     web.Policy
		own, other string // the roles of this user and of another, without a token
	}{
		"by default":       {web.Policy{}, "", ""},
		"dev":              {web.Policy{AdmitsOwnUser: true}, "admin", ""},
		"anonymous reader": {web.Policy{Anonymous: web.Reader}, "reader", "reader"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			api := startWithAccess(t, c.access)

			for by, role := range map[signedBy]string{
				unsigned: c.own, anyKeys: c.own, {"writer", secretOf("reader")}: "",
				{"reader", secretOf("reader")}: "reader", {"writer", secretOf("writer")}: "writer",
			} {
				checkOperations(t, api, nil, by, role)
			}

			t.Run("another user", func(t *testing.T) {
				checkOperations(t, api, testkit.OtherUserDialer(t), unsigned, c.other)
				checkOperations(t, api, testkit.OtherUserDialer(t), anyKeys, c.other)
			})
		})
	}
}

func TestRefusalNamesTheCommandThatMakesAToken(t *testing.T) {
	e := &endpoint{api: startWithAccess(t, web.Policy{})}

	for _, token := range []string{"", "unknown"} {
		if got := (user{T: t, endpoint: e, token: token}).send("GET", "/", "").body; !strings.Contains(got, "framedb token create") {
			t.Errorf("got %s, want the command", got)
		}
	}
}
