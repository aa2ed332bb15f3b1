package placement

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/raftstore/state"
)

// exodusNoticeFor is how long the status says why sources have left a cluster.
const exodusNoticeFor = time.Hour

// exodus sums up the moves away from a cluster that has failed its sources.
type exodus struct {
	tag    wire.NodeTag
	node   wire.NodeName
	source wire.SourceID // the latest, to which cause and at belong
	moves  int
	cause  string
	at     time.Time
}

// exodusFindings says why sources have left. After the move, nothing else may show the cause.
func (m *Mover) exodusFindings(v *state.View, now time.Time) (list []wire.Finding) {
	maps.DeleteFunc(m.left, func(name wire.ClusterName, e exodus) bool {
		mapping, mapped := v.Mapping(e.source, e.tag)
		_, exists := v.Cluster(name)
		isBack := mapped && mapping.Cluster == name && e.at != now
		return !exists || isBack || now.Sub(e.at) > exodusNoticeFor
	})

	for _, name := range slices.Sorted(maps.Keys(m.left)) {
		e := m.left[name]
		f := wire.Finding{
			Grade: wire.GradeWarning, Check: findings.Placement, Notice: true, Cluster: name, Node: e.node, Source: e.source, Sources: e.moves,
			What:    fmt.Sprintf("source %s left node %s at %s, because %s", e.source, e.node, e.at.UTC().Format(time.RFC3339), e.cause),
			Remedy:  "Remove the cause on that node. Then balance, because sources do not return by themselves.",
			Command: balanceCommand(e.tag),
		}
		if e.moves > 1 {
			f.What += fmt.Sprintf(" (%d more left before it)", e.moves-1)
		}
		list = append(list, f)
	}
	return list
}

// faultFindings names the part for which a cluster gets no sources. A dead or drained node has
// findings of its own.
func faultFindings(f *fleet, p *probes) (list []wire.Finding) {
	for _, name := range slices.Sorted(maps.Keys(f.verdict.Unwell)) {
		c, _ := f.view.Cluster(name)
		n, registered := f.view.Node(nodeOf(c))
		if !registered || n.Draining || (!p.alive[n.Name] && !p.onlyAPI[n.Name]) {
			continue
		}

		failed := f.verdict.Unwell[name]
		list = append(list, wire.Finding{
			Grade: wire.GradeWarning, Check: findings.Placement, Notice: failed == disk, Cluster: name, Node: n.Name,
			What:    fmt.Sprintf("cluster %s on node %s gets no sources, because %s", name, n.Name, failed),
			Remedy:  "Repair that part. Placed sources that cannot deliver there move to other nodes by themselves.",
			Command: "framedb doctor",
		})
	}
	return list
}

// returnedFindings reports the cameras that stay on a node that they should leave, once for each node.
func returnedFindings(cameras []placedCamera) (list []wire.Finding) {
	for _, c := range cameras {
		if !c.returned {
			continue
		}
		if i := slices.IndexFunc(list, func(f wire.Finding) bool { return f.Node == c.node }); i >= 0 {
			list[i].Sources++
			continue
		}

		list = append(list, wire.Finding{
			Grade: wire.GradeWarning, Check: findings.Placement, Notice: true, Cluster: c.cluster, Node: c.node, Source: c.mapping.Source, Sources: 1,
			What:    fmt.Sprintf("source %s has returned to node %s, because no other node gets a picture from its camera", c.mapping.Source, c.node),
			Remedy:  "Give another node a route to the camera, and a working ffmpeg. The source then moves by itself.",
			Command: "framedb camera list",
		})
	}
	return list
}
