package agent

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/raftstore"
)

const (
	// passwordCall is the request for another agent's Redis password.
	passwordCall = "password?"
	// passwordTimeout limits the question to one agent.
	passwordTimeout = 5 * time.Second
)

// errOtherPassword ends a start that has assumed the wrong password. The right one is stored by then.
var errOtherPassword = errors.New("the deployment has another Redis password than the derived one")

// openPassword loads Redis' password. Without a file it assumes the derived one, until settlePassword knows more.
func openPassword(_ context.Context, a *agent) error {
	if a.sharesPassword() {
		a.hasPassword.Store(true)
		return nil // openKubernetes fetches the password
	}

	stored, err := a.dir.StoredPassword(a.cfg.PasswordFile)
	if err != nil {
		return err
	}
	a.password = cmp.Or(stored, a.secret.RedisPassword())
	a.hasPassword.Store(stored != "")

	a.passwords.last, err = config.ReadPasswords(&a.cfg)
	return err
}

// settlePassword stores the password of the other agents, or the derived one if they have none either.
// The two differ if somebody has chosen the password, or has changed the secret. It runs once the agent has joined,
// and before the actors start any server.
//
// Errors: errOtherPassword.
func settlePassword(ctx context.Context, a *agent) error {
	if a.hasPassword.Load() {
		return nil
	}

	theirs, err := fetchPassword(ctx, a)
	for err != nil {
		reason := "it waits for the leader's Redis password: " + err.Error()
		a.waiting.Store(&reason)
		if !retry.Sleep(ctx, registerPause) {
			return ctx.Err()
		}
		theirs, err = fetchPassword(ctx, a)
	}
	a.waiting.Store(nil)

	password := cmp.Or(theirs, a.password)
	if err := a.dir.Write(a.cfg.PasswordFile, password+"\n"); err != nil {
		return err
	}
	if password != a.password {
		a.keepsDataDir = true
		return errOtherPassword
	}

	a.hasPassword.Store(true)
	return nil
}

// fetchPassword asks the leader, and then the other voters. It returns "" if none has stored a password.
// Only the leader must answer, so that one unreachable founder does not hold up a new deployment.
func fetchPassword(ctx context.Context, a *agent) (string, error) {
	raft := a.store.RaftStatus()
	if raft.Leader == "" {
		return "", wire.ErrNoLeader
	}
	if password, err := askPassword(ctx, a, raft.Leader); err != nil || password != "" {
		return password, err
	}

	for _, server := range raft.Servers {
		if !server.Voter || server.Name == raft.Leader {
			continue
		}
		if password, err := askPassword(ctx, a, server.Name); err == nil && password != "" {
			return password, nil
		}
	}
	return "", ctx.Err()
}

func askPassword(ctx context.Context, a *agent, node wire.NodeName) (string, error) {
	if node == a.node {
		return "", nil
	}

	ctx, cancel := context.WithTimeout(ctx, passwordTimeout)
	defer cancel()

	password, err := a.store.Call(ctx, node, []byte(passwordCall))
	return string(password), err
}

// passwordHandler answers passwordCall, and passes other calls to next. Only agents reach Raft's port.
func passwordHandler(a *agent, next raftstore.Handler) raftstore.Handler {
	return func(ctx context.Context, request []byte) ([]byte, error) {
		switch {
		case string(request) != passwordCall:
			return next(ctx, request)
		case a.hasPassword.Load():
			return []byte(a.password), nil
		}
		return nil, nil
	}
}
