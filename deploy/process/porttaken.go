package process

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// portTaken returns the error for a server whose address is in use. It searches the
// command lines of all users' processes for a server that another agent started at that
// address, and names that server in the error.
func portTaken(e wire.Endpoint) error {
	entries, _ := os.ReadDir("/proc")
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}
		cmdline, _ := os.ReadFile(filepath.Join("/proc", entry.Name(), "cmdline"))
		s, found := serverAt(e, strings.Split(strings.TrimSuffix(string(cmdline), "\x00"), "\x00")[1:])
		if !found {
			continue
		}
		if stat, err := readStat(pid); err == nil && stat.session == pid { // not a forked child
			return wire.Errorf(wire.CodeUnavailable,
				"port %d at %s is taken by FrameDB's own %s in %s, left by an agent with another user or data directory: stop that agent and run kill %d; this server then starts by itself",
				e.Port, e.Host, s.kind, s.dir, pid)
		}
	}
	return wire.Errorf(wire.CodeUnavailable,
		"port %[1]d at %[2]s is taken by another program: stop it (ss -ltnp 'sport = :%[1]d' names it); this server then starts by itself", e.Port, e.Host)
}

// serverAt returns the server at e, in any directory, that has exactly these arguments.
func serverAt(e wire.Endpoint, args []string) (server, bool) {
	for _, arg := range args {
		_, path, _ := strings.Cut(arg, "/")
		name, isConf := strings.CutSuffix(filepath.Base(path), ".conf")
		s := server{kind: kind(name), dir: filepath.Dir("/" + path), Endpoint: e}
		if isConf && slices.Equal(args, s.args()) {
			return s, true
		}
	}
	return server{}, false
}
