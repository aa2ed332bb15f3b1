package cli

import (
	"net"
	"strconv"

	"github.com/framedb/framedb/client/wire"
)

func instanceTable(s *session, instances []wire.Resolved) {
	t := newTable(s.out, "FRAMEDB ID", "ENGINE", "ROLE", "HEALTH", "URL", "SOCKET", "NODE", "REASON")
	for _, i := range instances {
		role := i.Role
		if i.Kind != wire.KindMemory {
			role = "" // only Redis members have a role
		}
		t.row(i.ID, engineCell(&i), role, i.Health, i.URL, i.Socket, i.Node, i.Reason)
	}
	t.flush()
}

// engineCell names the server software of an instance.
func engineCell(r *wire.Resolved) string {
	if r.Kind == wire.KindMemory {
		return "redis"
	}
	return string(r.Engine)
}

func hostPort(e wire.Endpoint) string { return net.JoinHostPort(e.Host, strconv.Itoa(e.Port)) }
