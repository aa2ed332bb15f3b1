//go:build deploy

package deploytest

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

const (
	install = "DEBIAN_FRONTEND=noninteractive apt-get install -y "
	// redisServers prints the process IDs of the agent's Redis servers.
	redisServers = "pgrep -u framedb redis-server"
	// asNobody runs a command as a user who is neither root nor the agent's.
	asNobody = "runuser -u nobody -- "
)

// newServer returns a shell of root on a machine without FrameDB, and leaves it so when the test ends.
func newServer(t *testing.T) deployment {
	t.Helper()
	s := newShell(t, "checkout")
	s.prefix = append([]string{"sudo"}, s.prefix...)
	if _, err := s.try("test ! -e /var/lib/framedb -a ! -e /etc/framedb"); err != nil {
		t.Fatal("this machine has a FrameDB, which the test would delete")
	}

	s.finally("apt-get purge -y framedb redis-server redis-sentinel >/dev/null; rm -rf /var/lib/framedb /etc/systemd/system/framedb.service")
	s.finally("systemctl stop framedb; systemctl kill --signal KILL framedb || true")
	s.finally("journalctl -u framedb -n 60 --no-pager")
	return deployment{s, "framedb"}
}

// asUser returns the shell of the user who has called sudo.
func (d deployment) asUser() *shell {
	user := *d.shell
	user.prefix = user.prefix[1:]
	return &user
}

// giveWork gives the agent a cluster, a recorded camera and an object.
func (d deployment) giveWork() {
	d.t.Helper()
	d.run("framedb cluster create cameras --node-tag node-1")
	d.run("framedb bucket create archive --node-tag node-1")

	d.run("framedb camera add gate " + d.asUser().startCamera("127.0.0.1") + " --record archive")

	d.storeObject()
	d.wantWorking()
}

// wantSame runs a command, before and after which another one must print the same.
func (d deployment) wantSame(observation, line string, words ...string) {
	d.t.Helper()
	before := d.run(observation)
	d.run(line, words...)
	if after := d.run(observation); after != before {
		d.t.Fatalf("%s: got\n%s\nafter %s, want\n%s", observation, after, line, before)
	}
}

// wantOnlyLostFrames fails if anything is degraded, except by the frames that a restart takes from a local source.
func (d deployment) wantOnlyLostFrames() {
	d.t.Helper()
	var status wire.Status
	if err := json.Unmarshal([]byte(d.run("framedb status -o json")), &status); err != nil {
		d.t.Fatal(err)
	}

	for _, problem := range status.Degraded {
		if !strings.Contains(problem, "has skipped frames of source gate") {
			d.t.Errorf("got the problem %q, want none but lost frames", problem)
		}
	}
}

func TestSystemdFollowsTheManual(t *testing.T) {
	d := newServer(t)
	d.wantSame("ss --listening --tcp --udp --numeric --no-header", install+*files+"/framedb.deb")

	user := d.asUser()
	user.follow("operations/servers.md", "One server")

	d.finally("rm -rf /srv/framedb-deploytest")
	d.fillFolder("/srv/framedb-deploytest/docs")
	d.follow("operations/servers.md", "Link a folder", "/srv/data", "/srv/framedb-deploytest")
	d.wantLinked()

	d.giveWork()

	// The manual's second block gives the user a token.
	user.run("! framedb bucket list", "token create")
	user.finally("rm ~/framedb.token")
	user.run(user.blocks("operations/servers.md", "One server")[1]+"framedb bucket list", "archive")

	d.run("framedb token create nobody --role admin >/srv/framedb-deploytest/token")
	d.runProgram("cd /; "+asNobody+"env FRAMEDB_TOKEN_FILE=/srv/framedb-deploytest/token PYTHONPATH="+*files+"/checkout/client/python/src "+*files+"/python/bin/python3 -B", "as-nobody")
	d.run("framedb status --check")

	d.wantSame(redisServers, "systemctl restart framedb")
	d.wantWorking()
	d.wantLinked()
	d.wantOnlyLostFrames()
	t.Log(d.run("systemd-analyze security --threshold 35 framedb | tail -n 1"))

	// The node's address comes late. By default, systemd would give up after five starts.
	d.run("sed -i s/127.0.0.1:5000/192.0.2.1:5000/ /etc/framedb/agent.yaml")
	d.run("! systemctl restart framedb && echo refused", "refused")
	d.await("test $(systemctl show --value -p NRestarts framedb) -gt 7")
	d.run("ip address add 192.0.2.1/32 dev lo")
	d.finally("ip address del 192.0.2.1/32 dev lo")
	d.await("systemctl is-active framedb")
	d.wantWorking()

	// A broken configuration fails a restart, but not an upgrade.
	d.run("echo 'log_level: loud' >>/etc/framedb/agent.yaml")
	d.run(install+"--reinstall "+*files+"/framedb.deb", "has not started again")
	d.run("! systemctl restart framedb && echo refused", "refused")
	d.run("sed -i /loud/d /etc/framedb/agent.yaml && systemctl restart framedb")

	d.follow("operations/servers.md", "Remove", "apt purge", "apt purge -y")
	d.await("! pgrep -u framedb && echo none", "none")
	d.run("test -d /var/lib/framedb/raft -a ! -e /etc/framedb/agent.yaml")

	// A Redis that was there before is not ours to stop.
	d.run("systemctl enable --now redis-server")
	d.run(install + *files + "/framedb.deb")
	d.run("systemctl is-active redis-server")
}

func TestSystemdUpgradesTheRelease(t *testing.T) {
	d := newServer(t)
	d.run(install + *files + "/release/framedb.deb")
	d.run("systemctl enable --now framedb")
	d.giveWork()
	d.run("framedb storage create ledger --node-tag node-1")
	d.run("echo balanced | framedb object put ledger/today -")
	d.run(asNobody+"framedb bucket list", "archive")

	d.wantSame(redisServers, "systemctl stop framedb && "+install+*files+"/framedb.deb && systemctl start framedb")
	d.run("cmp /proc/$(systemctl show --value -p MainPID framedb)/exe " + *files + "/out/usr/bin/framedb")
	d.wantWorking()
	d.await("framedb object get ledger/today -", "balanced")

	// The changelog's step for programs that have no token yet.
	d.run("! "+asNobody+"framedb bucket list", "token create")
	d.run("echo 'anonymous_role: admin' >>/etc/framedb/agent.yaml")
	d.wantSame(redisServers, "systemctl restart framedb")
	d.await(asNobody+"framedb bucket list", "archive")
	d.wantWorking()
}
