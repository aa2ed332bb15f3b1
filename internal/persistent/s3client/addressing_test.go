package s3client

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/persistent/awschain"
	"github.com/framedb/framedb/internal/test/testkit/awstest"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
)

// wantRequestTo leads all connections to a server that denies access, and expects a listing's host and path.
func wantRequestTo(t *testing.T, c *Client, want string) {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s3test.Refuse(w, http.StatusForbidden, "AccessDenied", r.Host+r.URL.Path)
	}))
	defer server.Close()
	defer c.Close()

	c.transport.Proxy = nil
	c.transport.DialContext = func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("tcp", server.Listener.Addr().String())
	}
	if _, got := c.probe(t.Context(), ""); fmt.Sprint(got) != want {
		t.Errorf("got %v, want a request to %s", got, want)
	}
}

func TestAddressingFollowsTheSettings(t *testing.T) {
	if !awstest.Isolated(t) {
		return
	}

	const amazon, dualStack = "s3.amazonaws.com", "s3.dualstack.us-east-1.amazonaws.com"
	for _, c := range []struct {
		server       awschain.Server
		bucket, want string
	}{
		{awschain.Server{Endpoint: "s3.test"}, "lake", "s3.test/lake/"},
		{awschain.Server{Endpoint: "s3.test", VirtualHost: true}, "lake", "lake.s3.test/"},
		{awschain.Server{Endpoint: "127.0.0.1:1", VirtualHost: true}, "lake", "127.0.0.1:1/lake/"},
		{awschain.Server{Endpoint: amazon}, "my_lake", "s3.us-east-1.amazonaws.com/my_lake/"},
		{awschain.Server{Endpoint: amazon}, "lake", "lake.s3.us-east-1.amazonaws.com/"},
		{awschain.Server{Endpoint: amazon, DualStack: true}, "lake", "lake." + dualStack + "/"},
		{awschain.Server{Endpoint: dualStack}, "lake", "lake." + dualStack + "/"},
	} {
		t.Setenv("AWS_USE_DUALSTACK_ENDPOINT", fmt.Sprint(c.server.DualStack))
		c.server.Insecure = true

		client, err := newClient(Program{Server: c.server, Bucket: c.bucket}.target(), 1)
		if err != nil {
			t.Errorf("%+v: %v", c, err)
			continue
		}
		wantRequestTo(t, client, c.want)
	}
}

func TestDualStackIsTheDefaultWithoutIPv4(t *testing.T) {
	if !awstest.Isolated(t) {
		return
	}

	// Each case adds an address to the test's own network.
	for _, c := range []struct {
		address, setting string
		want             bool
	}{
		{"fe80::1", "", false},
		{"2001:db8::1", "", true},
		{"169.254.1.1", "", true},
		{"2001:db8::2", "false", false},
		{"192.0.2.1", "", false},
		{"192.0.2.2", "true", true},
	} {
		if out, err := exec.Command("ip", "address", "add", c.address, "dev", "lo").CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		t.Setenv("AWS_USE_DUALSTACK_ENDPOINT", c.setting)

		for _, target := range []Target{{}, {Credentials: awsCredentials}} {
			if got := target.agentWantsDualStack(); got != c.want {
				t.Errorf("credentials %q: got %v, want %+v", target.Credentials, got, c)
			}
		}
	}
}

func TestDeniedAccessNamesRequesterPays(t *testing.T) {
	got := (&Client{rights: readerRights}).withRemedy(faults["AccessDenied"]).message
	if !strings.Contains(got, "requester pays") {
		t.Errorf("got %q, want requester pays as a cause", got)
	}
}
