package process

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/redisacl"
)

// loginName is the file that holds the peerLogin of a cluster on one node.
const loginName = "login.json"

// peerLogin is the ACL user as which the servers of one cluster log in to each other. A Sentinel remembers
// the addresses of former members, so it may reach a server of another cluster, which must refuse it.
//
// The zero value stands for the default user, with which clusters began before data format 10.
type peerLogin struct {
	// User is accepted by each server that starts.
	User string `json:"user"`
	// Accepted says that all running servers accept User, so a server that starts uses it.
	Accepted bool `json:"accepted"`
	// Used says that all running servers use it.
	Used bool `json:"used"`
}

func peerUser(name wire.ClusterName, createIndex uint64) string {
	return fmt.Sprintf("framedb-peer-%s-%d", name, createIndex)
}

// readLogin reads the cluster's login. If its file is lost, the next Apply introduces the login again.
func (c *cluster) readLogin() error {
	if c.part != nil {
		c.setLogin(loginOfPart(c.part))
		return nil
	}

	var login peerLogin
	switch err := readJSON(filepath.Join(c.dir, loginName), &login); {
	case err == nil:
		c.setLogin(login)
	case !isLost(err):
		return err
	}
	return nil
}

func (c *cluster) setLogin(login peerLogin) {
	c.login = login
	for _, m := range c.members {
		m.login = login
	}
}

// pendingUser returns the user that the cluster's servers have yet to use, or "".
func (d *Driver) pendingUser(c *cluster) string {
	switch {
	case c.login.Used:
		return ""
	case c.login.User != "":
		return c.login.User
	case d.cfg.CreateIndex == nil:
		return peerUser(c.name, 0)
	}

	if index, ok := d.cfg.CreateIndex(c.name); ok {
		return peerUser(c.name, index)
	}
	return ""
}

// introduceLogin gives a cluster its own login, without a restart. All servers accept the login before any
// uses it, so they always reach each other. Each step may be repeated after a crash.
func (a *clusterApply) introduceLogin(ctx context.Context) error {
	user := a.pendingUser(a.c)
	if user == "" {
		return nil
	}

	if !a.c.login.Accepted {
		a.c.setLogin(peerLogin{User: user})
		if err := a.loginStep(ctx, acceptPeer, peerLogin{User: user, Accepted: true}); err != nil {
			return err
		}
	}
	return a.loginStep(ctx, usePeer, peerLogin{User: user, Accepted: true, Used: true})
}

// loginStep runs a step on all running servers, and then records the state that they have reached.
func (a *clusterApply) loginStep(ctx context.Context, step passwordStep, reached peerLogin) error {
	if err := a.runOnAll(ctx, "login", step); err != nil {
		return err
	}
	if err := writeJSON(filepath.Join(a.c.dir, loginName), reached); err != nil {
		return err
	}

	a.c.setLogin(reached)
	return nil
}

// acceptPeer gives the user the passwords that the server has now, because a change of them may be incomplete.
func acceptPeer(ctx context.Context, rdb *redis.Client, s server) error {
	have, err := redisacl.Read(ctx, rdb)
	if err != nil {
		return err
	}
	return s.setPeerPasswords(ctx, rdb, have)
}

// usePeer makes a server log in to the others as the cluster's user. A replica keeps its connection.
func usePeer(ctx context.Context, rdb *redis.Client, s server) error {
	if s.kind == redisServer {
		return rdb.ConfigSet(ctx, "masteruser", s.login.User).Err()
	}
	return setSentinelCredential(ctx, rdb, "user", s.login.User)
}

// setSentinelCredential sets the "user" or the "pass" with which a Sentinel logs in to members and to other Sentinels.
func setSentinelCredential(ctx context.Context, rdb *redis.Client, part, value string) error {
	// Setting either closes the Sentinel's connections, even if the value is unchanged.
	have, err := rdb.Do(ctx, "SENTINEL", "CONFIG", "GET", "sentinel-"+part).StringSlice()
	if err != nil || slices.Equal(have, []string{"sentinel-" + part, value}) {
		return err
	}

	if err := rdb.Do(ctx, "SENTINEL", "SET", wire.MasterName, "auth-"+part, value).Err(); err != nil {
		return err
	}
	return rdb.Do(ctx, "SENTINEL", "CONFIG", "SET", "sentinel-"+part, value).Err()
}
