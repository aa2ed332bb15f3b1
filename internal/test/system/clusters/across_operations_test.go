package clusters

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/agent/cli/manifest"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/certstest"
	"github.com/framedb/framedb/internal/test/testkit/picturetest"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

func withPasswordFiles(p *agenttest.Agent) []string {
	return []string{"FRAMEDB_PASSWORD_FILE=" + p.PasswordFile(), "FRAMEDB_FORMER_PASSWORD_FILE=" + filepath.Join(p.Dir, "former")}
}

func TestAcrossNodesOperations(t *testing.T) {
	t.Parallel()
	s := newSite(t, 3, "")
	s.sharesMemoryEverywhere()
	s.exportsAndApplies()
	s.reportsSharedServer()
}

// inSoakOnly skips a test that takes about a minute, except under make soak.
func inSoakOnly(t *testing.T) {
	if testkit.SoakLength(t) == 0 {
		t.Skip("it takes a minute: set FRAMEDB_TEST_SOAK")
	}
	t.Parallel()
}

func TestSoakAcrossNodesChangesPasswordAndAddress(t *testing.T) {
	inSoakOnly(t)
	s := newSite(t, 3, "--down-after 2s", withPasswordFiles)
	s.changesPassword()
	s.changesAddress()
}

func (s *site) sharesMemoryEverywhere() {
	for i := 1; i <= 3; i++ {
		s.runTrafficDuring(i, func() {
			testkit.Until(s.T, fmt.Sprint("shared memory on server ", i), testkit.Holds(func() bool { return s.usedSharedMemory(i) }))
		})
	}
}

// exportsAndApplies removes the cluster and creates it again from its export.
func (s *site) exportsAndApplies() {
	export := func() string {
		d, err := manifest.Observe(s.T.Context(), s.apis[1])
		s.must(err)
		m, _ := d.Export()
		text, err := m.YAML()
		s.must(err)
		return string(text)
	}
	p, before := s.servers[1], export()
	s.must(agenttest.ContainsAll(before, "across_nodes: true"))
	file := agenttest.File(s.T, before)
	p.Framedb("apply -f "+file, 0, "0 changes made")
	p.Framedb("apply --prune --delete-data -f "+agenttest.File(s.T, "clusters: []"), 0, "remove cluster wide")
	testkit.Eventually(s.T, func() error { return p.TryFramedb(s.T.Context(), "apply -f "+file, 0, "create cluster wide") }) // once it is gone
	if after := export(); after != before {
		s.T.Errorf("the export was\n%s\nand is\n%s", before, after)
	}
	p.Framedb("apply -f "+agenttest.File(s.T, strings.Replace(before, "across_nodes: true", "across_nodes: false", 1)), 2, "across_nodes", "chosen at creation")
	s.ready(1)
}

func (s *site) reportsSharedServer() {
	p := s.servers[1]
	p.Framedb("cluster create narrow --node-tag site --replicas 2", 0)
	p.AwaitStatus(0, "all 2 members of cluster narrow share the server", "although 3 servers carry site")
	p.Framedb("cluster remove narrow", 0)
	if out, _ := p.RunStatus(); strings.Contains(out, "share the server") {
		s.T.Errorf("the notice remains:\n%s", out)
	}
}

func (s *site) redisPIDs() (pids []int) {
	for _, p := range s.servers[1:] {
		pids = append(pids, p.PIDs("redis")...)
	}
	return pids
}

// awaitLogin waits until all Redis servers and Sentinels answer a login and a PING with want.
func (s *site) awaitLogin(password, want string) {
	s.T.Helper()
	members, err := s.apis[1].Instances(s.T.Context(), client.InstanceQuery{Cluster: "wide"})
	s.must(err)
	for _, m := range members {
		for _, port := range []int{m.Port, m.SentinelPort} {
			testkit.Eventually(s.T, func() error {
				rdb := s.Redis(1, fmt.Sprintf("%s:%d", m.Host, port), password)
				defer rdb.Close()
				return agenttest.ContainsAll(rdb.Ping(s.T.Context()).String(), want)
			})
		}
	}
}

// changesPassword follows the three steps of the manual.
func (s *site) changesPassword() {
	before := s.redisPIDs()
	s.runTrafficDuring(1, func() {
		for _, p := range s.servers[1:] {
			agenttest.WriteLine(s.T, filepath.Join(p.Dir, "former"), agenttest.Password)
			agenttest.WriteLine(s.T, p.PasswordFile(), "new")
		}
		s.awaitLogin("new", "PONG")
	})
	for i := 1; i <= 3; i++ {
		s.runTrafficDuring(i%3+1, func() { s.servers[i].MustStop(); s.powerOn(i); s.ready(i) })
	}
	s.awaitLogin(agenttest.Password, "PONG")
	s.runTrafficDuring(1, func() {
		for _, p := range s.servers[1:] {
			s.must(os.Remove(filepath.Join(p.Dir, "former")))
		}
		s.awaitLogin(agenttest.Password, "WRONGPASS")
	})
	s.stable(1)
	if after := s.redisPIDs(); !slices.Equal(before, after) {
		s.T.Errorf("servers restarted: their process IDs were %v and are %v", before, after)
	}
}

// changesAddress gives the master's server a new address, which also needs a failover.
func (s *site) changesAddress() {
	const address = "10.88.0.9"
	_, i := s.ready(1)
	via, p := i%3+1, s.servers[i]
	s.runTrafficDuring(via, func() {
		s.IP("-n %s addr del %s/24 dev eth0", s.Namespace(i), p.Host)
		s.IP("-n %s addr add %s/24 dev eth0", s.Namespace(i), address)
		p.MustStop()
		p.Host = address
		s.powerOn(i)
		testkit.Eventually(s.T, func() error {
			members, err := s.apis[via].Instances(s.T.Context(), client.InstanceQuery{Cluster: "wide"})
			if !slices.ContainsFunc(members, func(m wire.Resolved) bool { return m.Host == address }) {
				return fmt.Errorf("the members are %+v, %v", members, err)
			}
			return nil
		})
		s.ready(via)
	})
	s.stable(via)
	_, master := s.ready(via)
	s.injectAndRepair(master, "power-off after a change of address", s.powerOff, s.powerOn)
}

// The server with the stable address is gone for good, and no other server is free at first.
func TestAcrossNodesRemoveReplacesMember(t *testing.T) {
	t.Parallel()
	s := newSite(t, 4, "--down-after 2s --backup")
	stable := s.stable(4)
	dead, via := slices.IndexFunc(s.servers, func(p *agenttest.Agent) bool { return p != nil && p.Host == stable.Host }), s.servers[4]
	s.runTrafficDuring(4, func() {
		s.powerOff(dead)
		testkit.Eventually(t, func() error { return via.TryFramedb(t.Context(), "node remove "+string(serverName(dead)), 0) })
		via.AwaitStatus(6, "has no node: give the tag site to another live node")
		s.stable(4)
		s.label(4)
		if c, _ := s.ready(4); slices.Contains(c.Placement, serverName(dead)) || !slices.Contains(c.Placement, serverName(4)) {
			t.Errorf("the members are on %v", c.Placement)
		}
	})
	s.runTrafficDuring(4, func() {
		via.AwaitStatus(0)
		s.powerOn(dead)
		testkit.Eventually(t, func() error { return agenttest.ContainsAll(s.servers[dead].Log.All(), "its frames were saved to disk") })
		s.ready(4)
	})
	if pids := append(s.servers[dead].PIDs("redis"), s.servers[dead].ForwarderPIDs()...); len(pids) > 0 {
		t.Errorf("the removed server runs %v", pids)
	}
	_, master := s.ready(4)
	s.runTrafficDuring(dead, func() { s.powerOff(master) }) // the new member's Sentinel must vote
}

func TestSoakAcrossNodesWithTLS(t *testing.T) {
	inSoakOnly(t)
	authority := certstest.New(t)
	s := newSite(t, 3, "--down-after 2s --tls", func(*agenttest.Agent) []string {
		files := authority.Redis(t.TempDir())
		return append(agenttest.TLSEnv(authority.Agent(t.TempDir())), "FRAMEDB_REDIS_TLS_CERT_FILE="+files.Cert, "FRAMEDB_REDIS_TLS_KEY_FILE="+files.Key)
	})
	c, master := s.ready(1)
	via := master%3 + 1
	if err := s.command(via, c.Status.StableAddress, "PING"); c.Status.TLS != wire.TLSOn || c.Status.StableAddress.Port == 0 || err == nil {
		t.Errorf("plaintext gets %v from %+v", err, c.Status)
	}
	s.direct(via, func() { s.injectAndRepair(master, "power-off", s.powerOff, s.powerOn) })
	s.direct(via, func() {
		s.servers[via].Framedb("cluster update wide --tls=false", 0)
		s.stable(via)
		s.servers[via].Framedb("cluster update wide --tls", 0)
	})
}

// The owner's server loses power. Its camera, its queue and the stable address move on.
func TestSoakAcrossNodesInputsFollowOwner(t *testing.T) {
	inSoakOnly(t)
	const outside = "10.88.0.254"
	s := newSite(t, 3, "")
	c, _ := s.ready(1)
	owner := serverOf(c.Status.Owner)
	via := owner%3 + 1
	s.IP("-n %s addr add %s/24 dev bridge", s.Name, outside)
	var camera *videotest.Camera
	s.must(agenttest.InNamespace(s.Name, func() { camera = videotest.NewCameraAt(t, outside, videotest.Spec{}, "") }))
	s.mapSource("gate", `{"groups":true}`)
	s.mapSource("queued", `{"groups":true}`)
	s.servers[via].Framedb("ingestion set gate --fps 5 --camera "+camera.URL(), 0)
	s.servers[via].Framedb("ingestion set queued --queue-cluster wide --queue-key in", 0)
	members, err := s.apis[via].Instances(t.Context(), client.InstanceQuery{Cluster: "wide"})
	s.must(err)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	consumer, err := s.apis[via].Consume(ctx, client.Consume{Sources: []string{"gate", "queued"}, Group: "check"})
	s.must(err)
	defer consumer.Close()
	awaitBoth := func(when string) {
		since := time.Now()
		testkit.Eventually(t, func() (err error) {
			for _, m := range members { // only the master accepts it
				if err = s.command(via, wire.Endpoint{Host: m.Host, Port: m.Port}, "LPUSH", "in", picturetest.JPEG(16, 16)); err == nil {
					break
				}
			}
			return err
		})
		for waiting := map[wire.SourceID]bool{"gate": true, "queued": true}; len(waiting) > 0; {
			frames, err := consumer.Take(ctx, 1)
			s.must(err)
			if f := frames[0]; waiting[f.Source] && f.Time.After(since) {
				delete(waiting, f.Source)
				t.Logf("%s: source %s delivers after %v", when, f.Source, time.Since(since).Round(100*time.Millisecond))
			}
		}
	}
	awaitBoth("at the start")
	s.powerOff(owner)
	awaitBoth("after the power-off")
	s.stable(via)
}
