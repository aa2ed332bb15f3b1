package resources

import (
	"net/http"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// checkClientHasTLS gives an older Go or Python client a clear error if it could reach none of
// the routes. It would otherwise see only connections that Sentinel resets. Those clients send
// Go's default User-Agent, or none.
func checkClientHasTLS(r *http.Request, routes []wire.Route) error {
	agent := r.UserAgent()
	if r.Header.Get(wire.HeaderRedisTLS) != "" || agent != "" && !strings.HasPrefix(agent, "Go-http-client/") {
		return nil
	}
	plaintext := func(route wire.Route) bool { return len(route.Members) == 0 || route.Members[0].TLS != wire.TLSOn }
	if len(routes) == 0 || slices.ContainsFunc(routes, plaintext) {
		return nil
	}
	return wire.Errorf(wire.CodeConflict, "cluster %q requires TLS, which this client does not support: upgrade the FrameDB client; other programs send the header %s: true",
		routes[0].Cluster, wire.HeaderRedisTLS)
}
