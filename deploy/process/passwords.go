package process

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/redisacl"
	"github.com/framedb/framedb/deploy/sockets"
)

// stampName is a file in the directory of a cluster or database. It holds a hash of
// the passwords that the running servers were last given. It is empty during a
// change, and absent while Config.Password is the only password.
const stampName = "passwords.stamp"

// accepted returns the passwords that servers should accept now.
func (d *Driver) accepted() redisacl.Passwords { return d.cfg.Passwords.Including(d.cfg.Password) }

func isSinglePassword(p redisacl.Passwords) bool { return len(p.Admin) == 1 && len(p.App) == 0 }

// stampOf returns the content of the stamp file for p. The hash includes the ACL rules, so
// that running servers are updated when an upgrade changes the rules.
func stampOf(p redisacl.Passwords) string {
	return redisacl.Hash(fmt.Sprintf("%q %q %q", p, redisacl.Redis, redisacl.Sentinel))
}

// stamped reports whether the servers in dir have been given p.
func stamped(dir string, p redisacl.Passwords) bool {
	current, err := os.ReadFile(filepath.Join(dir, stampName))
	if errors.Is(err, fs.ErrNotExist) {
		return isSinglePassword(p)
	}
	return string(current) == stampOf(p)
}

// stampAfter runs change and, if it succeeds, records that the servers in dir have p.
// An interrupted change is repeated even if the passwords are changed back.
func stampAfter(dir string, p redisacl.Passwords, change func() error) error {
	path := filepath.Join(dir, stampName)
	if err := writeFile(path, nil); err != nil {
		return err
	}
	if err := change(); err != nil {
		return err
	}
	if isSinglePassword(p) {
		return sockets.Remove(path)
	}
	return writeFile(path, []byte(stampOf(p)))
}

// updatePasswords gives the passwords to the running servers. Each step finishes on
// all servers before the next begins, so they can always log in to each other.
func (a *clusterApply) updatePasswords(ctx context.Context) error {
	if stamped(a.c.dir, a.passwords) {
		return nil
	}
	return stampAfter(a.c.dir, a.passwords, func() error {
		for _, step := range []passwordStep{a.addLogins, a.useOwnPassword, a.dropOtherLogins} {
			if err := a.runOnAll(ctx, "passwords", step); err != nil {
				return err
			}
		}
		a.log.Info("passwords updated", "cluster", a.c.name, "administrative", len(a.passwords.Admin), "application", len(a.passwords.App))
		return nil
	})
}

type passwordStep func(context.Context, *redis.Client, server) error

// runOnAll runs step on all running servers. what names the subject of the update for an error.
func (a *clusterApply) runOnAll(ctx context.Context, what string, step passwordStep) error {
	var running []server
	for _, m := range a.c.members {
		running = append(running, m.redis(a.Driver), m.sentinel())
	}
	running = slices.DeleteFunc(running, func(s server) bool { return !a.running[s.conf()] })

	// Report only the first error: the cluster's status has one line.
	return cmp.Or(parallel(running, func(s server) error { return a.runStep(ctx, s, what, step) })...)
}

// runStep runs step on one server. It logs in with the first password that works, because
// after a restart of the agent the server may know only the former password.
func (a *clusterApply) runStep(ctx context.Context, s server, what string, step passwordStep) (err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*queryTimeout)
	defer cancel()
	for _, password := range a.passwords.Admin {
		err = a.withLogin(ctx, s.Endpoint, password, func(ctx context.Context, rdb *redis.Client) error { return step(ctx, rdb, s) })
		if !redis.HasErrorPrefix(err, "WRONGPASS") {
			break
		}
	}
	if err == nil {
		return nil
	}
	var refusal redis.Error
	if !errors.As(err, &refusal) {
		err = errors.New("it does not answer") // the text goes into the cluster's status, so it must not vary
	}
	return wire.Errorf(wire.CodeUnavailable, "update the %s of %s at %s: %v", what, s.kind, address(s.Endpoint), err)
}

func (a *clusterApply) addLogins(ctx context.Context, rdb *redis.Client, s server) error {
	have, err := redisacl.Read(ctx, rdb)
	if err != nil {
		return err
	}
	return s.accept(ctx, rdb, a.passwords.Logins().With(have))
}

// useOwnPassword makes a server log in to the others with this agent's password.
func (a *clusterApply) useOwnPassword(ctx context.Context, rdb *redis.Client, s server) error {
	if s.kind == redisServer {
		return rdb.ConfigSet(ctx, "masterauth", a.cfg.Password).Err()
	}
	return setSentinelCredential(ctx, rdb, "pass", a.cfg.Password)
}

func (a *clusterApply) dropOtherLogins(ctx context.Context, rdb *redis.Client, s server) error {
	return s.accept(ctx, rdb, a.passwords.Logins())
}

// accept makes a running server accept exactly these logins.
func (s server) accept(ctx context.Context, rdb *redis.Client, logins redisacl.Logins) error {
	if s.login.User != "" {
		if err := s.setPeerPasswords(ctx, rdb, logins); err != nil {
			return err
		}
	}
	return logins.Apply(ctx, rdb, s.appRules())
}

// setPeerPasswords creates or updates the user of the cluster's own login.
func (s server) setPeerPasswords(ctx context.Context, rdb *redis.Client, logins redisacl.Logins) error {
	return rdb.Do(ctx, append([]any{"ACL", "SETUSER"}, logins.Alias(s.login.User)...)...).Err()
}

func (s server) appRules() redisacl.Rules {
	if s.kind == redisServer {
		return redisacl.Redis
	}
	return redisacl.Sentinel
}
