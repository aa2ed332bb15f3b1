package placement

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// breakage is the part of a simulated node that is broken.
type breakage string

const (
	hungRedis      breakage = "hung Redis"
	redisPort      breakage = "Redis port"     // only other nodes cannot reach it
	refusing       breakage = "refused writes" // Redis answers the probes
	closedRaft     breakage = "Raft port"
	fullDisk       breakage = "full disk"
	frozenDisk     breakage = "hung disk"
	slowDisk       breakage = "slow disk" // each write takes slowWrite
	closedAPI      breakage = "API port"
	closedSentinel breakage = "Sentinel port"
	leadersRedis   breakage = "Redis port of the leader" // its own probes pass
	noCalls        breakage = "calls"                    // it reaches no port of its neighbors
	poweredOff     breakage = "power"
	noRoute        breakage = "route"
	noFFmpeg       breakage = "ffmpeg"
	wrongLogin     breakage = "login"
	hungReport     breakage = "report"
	deafToStops    breakage = "stop" // ffmpeg hangs, and cannot be ended
)

// connectTime is how long a simulated camera takes for its first picture, in seconds.
const connectTime = 3

// slowWrite is how long a slow disk takes, in seconds. That closes its node for a moment.
const slowWrite = 25

// plant is a site whose nodes run simulated cameras. Each step is a second, with one round of the
// real Mover. It fails the test if a camera runs on two nodes.
type plant struct {
	*site
	second   int64
	nodes    map[wire.NodeName]*plantNode
	dark     map[wire.SourceID]bool // everywhere
	moves    map[wire.SourceID]int
	litAt    map[wire.SourceID]int64 // when each last delivered
	findings []wire.Finding
	noLeader error

	mu sync.Mutex // for the calls of a round
}

type plantNode struct {
	broken   breakage
	brokenAt int64
	view     *state.View
	host     *Host // only for what it remembers
	cameras  map[wire.SourceID]*plantCamera
	held     map[wire.SourceID]uint64
	trying   map[wire.SourceID]int64 // since when
}

func (n *plantNode) isOnRaft() bool { return n.broken != closedRaft && n.broken != poweredOff }

type plantCamera struct {
	reading
	connected int // for how many seconds
}

// newPlant has one recorded camera on each node, such as c1-0 on n1.
func newPlant(t *testing.T, size int) *plant {
	p := &plant{
		site: newSite(t, 0), nodes: map[wire.NodeName]*plantNode{},
		dark: map[wire.SourceID]bool{}, moves: map[wire.SourceID]int{}, litAt: map[wire.SourceID]int64{},
	}
	p.do(state.CreateStorage{ID: "archive", Spec: wire.StorageSpec{NodeTag: "site"}})

	for i := 1; i <= size; i++ {
		node, c := wire.NodeName(fmt.Sprint("n", i)), wire.ClusterName(fmt.Sprint("c", i))
		if i > 3 {
			p.do(state.RegisterNode{Node: wire.Node{Name: node, Tags: []wire.NodeTag{"site"}}})
			p.addCluster(c, node, wire.ClusterSpec{Replicas: 1, Quorum: 1})
		}

		p.addCameras(c, 1)
		p.do(state.PutIngestion{Source: wire.SourceID(c + "-0"), Spec: wire.IngestionSpec{
			Camera: &wire.IngestCamera{URL: "rtsp://127.0.0.1:9/main"}, Record: &wire.IngestRecord{Instance: "archive"},
		}})
		p.nodes[node] = &plantNode{host: &Host{Holds: &Holds{Node: node}}, cameras: map[wire.SourceID]*plantCamera{}, held: map[wire.SourceID]uint64{}}
	}

	p.mover.Network, p.mover.fakeRedis = p, p.probeRedis
	p.mover.Answers = func(_ context.Context, n *wire.Node) bool { return p.nodes[n.Name].isOnRaft() }
	p.mover.ServesAPI = func(_ context.Context, n *wire.Node) bool { return p.nodes[n.Name].broken != poweredOff }
	p.run(10)
	return p
}

func (p *plant) breakPart(part breakage, nodes ...wire.NodeName) {
	for _, name := range nodes {
		p.nodes[name].broken, p.nodes[name].brokenAt = part, p.second
	}
}

func (p *plant) probeRedis(clusters []*wire.Cluster) runs {
	all := runs{}
	for _, c := range clusters {
		all[c.Name] = nil
		if broken := p.nodes[nodeOf(c)].broken; broken != hungRedis && broken != redisPort && broken != poweredOff {
			all[c.Name] = map[wire.SourceID]bool{}
		}
	}
	return all
}

func (p *plant) RaftStatus() wire.RaftStatus { return wire.RaftStatus{Leader: "n1"} }

func (p *plant) CatchUp(context.Context) error { return p.noLeader }

// Call plays the Host of a node.
func (p *plant) Call(_ context.Context, to wire.NodeName, text []byte) ([]byte, error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	var req request
	if err := json.Unmarshal(bytes.TrimPrefix(text, []byte(callPrefix)), &req); err != nil {
		return nil, err
	}

	n := p.nodes[to]
	switch {
	case req.Verdict:
		return json.Marshal(p.mover.verdict.Load())
	case !n.isOnRaft(), n.broken == hungReport, req.Stop != nil && n.broken == deafToStops:
		return nil, errors.New("no answer")
	case req.Stop != nil:
		n.held[req.Stop.Source] = req.Stop.ModifyIndex
		delete(n.cameras, req.Stop.Source)
		return []byte("{}"), nil
	case req.Check != nil:
		blocks := map[breakage]part{closedAPI: apiPort, closedSentinel: sentinelPort, leadersRedis: masterPort}
		var reached []bool
		for _, each := range req.Check {
			reached = append(reached, n.broken != noCalls && blocks[p.nodes[each.Node].broken] != each.Part)
		}
		return json.Marshal(reached)
	}

	r := report{Index: n.view.Index(), DiskFull: n.broken == fullDisk, Cameras: map[wire.SourceID]reading{}}
	r.DiskHangs = n.broken == frozenDisk && time.Duration(p.second-n.brokenAt)*time.Second >= diskInterval+hangsAfter
	if n.broken == slowDisk {
		r.DiskHangs = time.Duration((p.second-n.brokenAt)%slowWrite)*time.Second >= hangsAfter
	}
	for source, c := range n.cameras {
		r.Cameras[source] = c.reading
	}
	r.Gave = n.host.gave(n.view, r.Cameras, time.Unix(p.second, 0))

	trying := map[wire.SourceID]int64{}
	for _, source := range req.Try {
		since, began := n.trying[source]
		if !began || p.trouble(n, source) != "" {
			since = p.second
		}
		trying[source] = since
		if p.second-since >= connectTime {
			r.Sees = append(r.Sees, source)
		}
	}
	n.trying = trying
	return json.Marshal(r)
}

// trouble returns why a node gets no picture from a camera.
func (p *plant) trouble(n *plantNode, source wire.SourceID) string {
	switch {
	case n.broken == noFFmpeg || n.broken == deafToStops:
		return "ffmpeg is not installed"
	case n.broken == wrongLogin:
		return "login refused"
	case n.broken == noRoute || p.dark[source]:
		return "unreachable"
	}
	return ""
}

func (p *plant) run(seconds int) {
	p.t.Helper()
	for range seconds {
		p.second++
		runsOn := map[wire.SourceID]wire.NodeName{}
		for name, n := range p.nodes {
			p.stepNode(name, n)
			for source := range n.cameras {
				if other, twice := runsOn[source]; twice {
					p.t.Fatalf("at %d s: %s runs on %s and %s", p.second, source, name, other)
				}
				runsOn[source] = name
			}
		}

		before := p.View()
		p.findings = p.mover.round(p.t.Context(), time.Unix(p.second, 0))
		p.mover.problems.Store(&p.findings)
		for _, row := range before.Ingestions() {
			if before.CameraNode(row) != p.View().CameraNode(row) {
				p.moves[row.Source]++
			}
		}
	}
}

func (p *plant) stepNode(name wire.NodeName, n *plantNode) {
	if n.broken != closedRaft && n.broken != fullDisk && n.broken != frozenDisk {
		n.view = p.View()
	}

	for _, row := range n.view.Ingestions() {
		source := row.Source
		isIsolated := n.broken == closedRaft && p.second-n.brokenAt >= 10
		isHeld := n.view.MappingsOf(source)[0].ModifyIndex <= n.held[source]
		if n.view.CameraNode(row) != name || isIsolated || isHeld || n.broken == poweredOff {
			delete(n.cameras, source)
			continue
		}

		if n.cameras[source] == nil {
			n.cameras[source] = &plantCamera{}
		}
		c := n.cameras[source]
		c.connected++
		c.Trouble, c.LoginRefused = p.trouble(n, source), n.broken == wrongLogin
		if c.Trouble != "" {
			c.connected = 0
		}

		c.Streaming = c.connected > connectTime
		if !c.Streaming {
			continue
		}

		c.Decoded += 5
		if n.broken != hungRedis && n.broken != refusing {
			c.Stored += 5
		}
		if n.broken == "" {
			p.litAt[source] = p.second
		}
	}
}

// awaitPicture runs until a camera delivers on a node that is well. It returns how long that took.
func (p *plant) awaitPicture(source wire.SourceID, within int) int {
	p.t.Helper()
	for took := 1; took <= within; took++ {
		p.run(1)
		if p.litAt[source] == p.second {
			return took
		}
	}

	p.t.Fatalf("%s is dark on %s after %d s and %d moves", source, p.nodeOf(source), within, p.moves[source])
	return 0
}

func (p *plant) nodeOf(source wire.SourceID) wire.NodeName {
	row, _ := p.View().Ingestion(source)
	return p.View().CameraNode(row)
}

func (p *plant) wantAt(source wire.SourceID, node wire.NodeName, moves int) {
	p.t.Helper()
	if got := p.nodeOf(source); got != node || p.moves[source] != moves {
		p.t.Fatalf("at %d s: got %s on %s after %d moves, want it on %s after %d", p.second, source, got, p.moves[source], node, moves)
	}
}

func (p *plant) wantFinding(node wire.NodeName, words string) {
	p.t.Helper()
	list := p.mover.Findings()
	if !slices.ContainsFunc(list, func(f wire.Finding) bool { return f.Node == node && strings.Contains(f.What, words) }) {
		p.t.Fatalf("got %+v, want a finding about %s with %q", list, node, words)
	}
}

// planner returns the Planner of an agent that does not lead.
func (p *plant) planner() *Planner {
	planner := NewPlanner("process", p.members, p.mover.Planner.clusters)
	planner.AskLeader(p)
	return planner
}
