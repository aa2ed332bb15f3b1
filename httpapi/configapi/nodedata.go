package configapi

import (
	"fmt"
	"net/http"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/lib/naming"
	"github.com/framedb/framedb/internal/lib/shell"
	"github.com/framedb/framedb/internal/persistent/recorded"
	"github.com/framedb/framedb/internal/routing/placement"
	"github.com/framedb/framedb/raftstore/state"
)

// addUnsent asks a node's agent what waits on its disk. Nothing leaves a node that is off.
func (s *Service) addUnsent(caller *http.Request, status *wire.DrainStatus, v *state.View, name wire.NodeName) {
	if !s.cfg.Control.Alive(name) {
		return
	}

	segments, err := s.cfg.Control.UnstoredOn(caller, name)
	var ingestion wire.IngestStatus
	if name == s.cfg.Node {
		ingestion = s.cfg.Ingest("")
	} else if err == nil {
		ingestion, err = s.cfg.Control.IngestStatusOf(caller, name, "")
	}

	if err != nil {
		status.Pending = append(status.Pending, wire.DrainItem{Reason: "its agent does not answer, so video may wait on its disk", Command: "framedb status"})
	}
	placement.AddUnsent(status, v, name, segments, ingestion.Lanes)
}

// checkHasNoData refuses to remove a node with the only copy of an instance. Its advice loses no
// video that other nodes keep for that instance.
func (s *Service) checkHasNoData(v *state.View, name wire.NodeName) error {
	instances := s.cfg.Planner.DataOnlyOn(v, name)
	if len(instances) == 0 {
		return checkHasNoLink(v, name)
	}

	p := instances[0]
	remedy := naming.Command(p, "remove")
	if of, found := recordingOnlyInto(v, p); found {
		remedy = fmt.Sprintf("framedb recording start %s --to NEW, which also stores what waits on other nodes, and then %s", recorded.Argument(of), remedy)
	}

	keep := "start the node again"
	if p.Bodies != nil && p.Bodies.Node == name {
		keep += ", or put its disk into another node and run framedb bucket adopt " + string(p.ID) + " there"
	}
	return wire.Errorf(wire.CodeConflict, "node %q has the data of %s: %s. If it is lost for good, first run %s", name, naming.Instance(p), keep, remedy)
}

// checkHasNoLink refuses to remove a node without which a link would stay unavailable.
func checkHasNoLink(v *state.View, name wire.NodeName) error {
	links := placement.LinksOn(v, name)
	if len(links) == 0 {
		return nil
	}

	folder := string(links[0].Bucket) + "/" + links[0].Folder
	return wire.Errorf(wire.CodeConflict, "node %q has the directory of the link %q: start the node again, "+
		"link the folder on another node with %s, or remove the link with framedb bucket unlink %s",
		name, folder, findings.MoveLinkCommand(&links[0]), shell.Quote(folder))
}

// recordingOnlyInto returns a recording that has no other place than p.
func recordingOnlyInto(v *state.View, p *wire.PersistentInstance) (wire.RecordingOf, bool) {
	needs := func(name wire.FrameDBID) bool {
		return recorded.IsNameOf(p, name) && len(recorded.Targets(v.PersistentInstances(), name)) == 1
	}

	for _, in := range v.Ingestions() {
		if in.Record != nil && needs(in.Record.Instance) {
			return wire.RecordingOf{Source: in.Source}, true
		}
	}
	for _, r := range v.RecordedStages() {
		if needs(r.Instance) {
			return wire.RecordingOf{Stage: r.Stage}, true
		}
	}
	return wire.RecordingOf{}, false
}
