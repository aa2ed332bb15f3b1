package client

import (
	"context"
	"errors"
	"net"
	"net/http"
	"os/exec"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/personal"
)

// PersonalAddr is the address of the user's own agent, whose data is in $XDG_DATA_HOME/framedb. A client
// starts it whenever it does not run, which needs the program framedb in PATH the first time. It cannot be
// combined with other addresses, and takes no token.
const PersonalAddr = personal.Addr

// isPersonal reports whether the client uses the personal agent.
func (c Config) isPersonal() bool {
	return slices.ContainsFunc(c.addresses(), func(addr string) bool { return strings.TrimSpace(addr) == PersonalAddr })
}

// usePersonal makes the personal agent the only one. The client must not discover its port: once the
// agent has exited, any user may listen there.
func (a *agents) usePersonal(cfg Config) error {
	if len(cfg.addresses()) > 1 {
		return wire.InField("addr", wire.Errorf(wire.CodeInvalidArgument, "the personal agent belongs to no deployment: give %s alone", PersonalAddr))
	}

	home, err := personal.FindHome()
	if err != nil {
		return err
	}

	transport := newTransport(func(ctx context.Context, _, _ string) (net.Conn, error) {
		if err := personal.CheckOwn(home.SocketDir()); err != nil {
			return nil, err
		}
		return dialSocket(ctx, home.Socket())
	})

	only := a.socketAgent(home.Socket())
	only.configured, only.http = true, &http.Client{Transport: transport}
	a.configured, a.discover, a.home = []*agent{only}, false, home
	return nil
}

// startPersonalLocked starts the personal agent, unless it is ready or the client uses other agents.
func (a *agents) startPersonalLocked(ctx context.Context) error {
	if a.home == "" {
		return nil
	}

	err := a.probePersonal(ctx)
	if err != nil && !errors.Is(err, errOlderAgent) {
		if err := a.home.Start(ctx, ""); err != nil {
			return err
		}
		err = a.probePersonal(ctx)
	}
	if !errors.Is(err, errOlderAgent) {
		return nil
	}

	// The home's copy would start the older version again. The program in PATH replaces that copy if it is newer.
	program, err := exec.LookPath("framedb")
	if err != nil {
		return nil // the call is refused
	}
	a.configured[0].http.CloseIdleConnections() // an agent without connections gives way by itself
	return a.home.Start(ctx, program)
}

func (a *agents) probePersonal(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, contactTimeout)
	defer cancel()
	return a.configured[0].ready(ctx)
}
