package health

import (
	"fmt"
	"maps"
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
)

// cameraFindings reports the cameras that are down or drop frames. A camera that is down is a
// notice, like any silent source: the deployment itself works.
func cameraFindings(inputs []wire.IngestInput) (list []wire.Finding) {
	for _, in := range inputs {
		if c := in.Camera; c != nil && c.State != wire.CameraDown && c.RecordState == wire.CameraDown {
			list = append(list, recordURLFinding(in))
		}
		if in.Camera == nil || in.Trouble == "" {
			continue
		}
		f := wire.Finding{Grade: wire.GradeWrong, Check: findings.Ingest, Node: in.Camera.Node, Source: in.Source, Command: "framedb camera list",
			What:   fmt.Sprintf("the camera of source %s loses frames on node %s: %s", in.Source, in.Camera.Node, in.Trouble),
			Remedy: "Remove the cause. The agent retries by itself."}
		if in.Camera.State == wire.CameraDown {
			f.Grade, f.Notice = wire.GradeWarning, true
			f.What = fmt.Sprintf("the camera of source %s (%s) is down on node %s: %s", in.Source, in.Camera.URL, in.Camera.Node, in.Trouble)
		}
		if in.Camera.Cause == wire.CauseLogin {
			f.Remedy = "Write user:password into a file, and give it to the camera."
			f.Command = fmt.Sprintf("framedb camera update %s --login-file FILE", in.Source)
		}
		if in.Camera.Cause == wire.CauseCertificate {
			f.Remedy = "Save the camera's certificate or its authority in a PEM file, and give it to the camera."
			f.Command = fmt.Sprintf("framedb camera update %s --ca-file FILE", in.Source)
		}
		list = append(list, f)
	}
	if len(list) > findings.MaxListedSources {
		list[findings.MaxListedSources].What = fmt.Sprintf("%d more cameras have problems on node %s", len(list)-findings.MaxListedSources, list[0].Node)
		list[findings.MaxListedSources].Source, list = "", list[:findings.MaxListedSources+1]
	}
	return list
}

// recordURLFinding reports a camera that answers, while the stream of its recording does not.
func recordURLFinding(in wire.IngestInput) wire.Finding {
	return wire.Finding{
		Grade: wire.GradeWrong, Check: findings.Recording, Node: in.Camera.Node, Source: in.Source,
		What:    fmt.Sprintf("camera %s is not recorded on node %s, because its record URL gives no video: %s", in.Source, in.Camera.Node, in.Camera.RecordTrouble),
		Remedy:  "Check the URL, and that the camera allows two sessions. The agent retries by itself.",
		Command: fmt.Sprintf("framedb camera update %s --record-url URL", in.Source),
	}
}

// strandedCameras returns the cameras whose node is dead or removed, by node. Only the first live
// agent returns any, so that a sum over the agents counts each once, also without a leader.
func (n *Node) strandedCameras() map[wire.NodeName][]*wire.Ingestion {
	alive := map[wire.NodeName]bool{}
	for _, m := range n.Members() {
		if m.Alive && m.Name < n.Name {
			return nil
		}
		alive[m.Name] = m.Alive
	}

	v := n.View()
	stranded := map[wire.NodeName][]*wire.Ingestion{}
	for _, row := range v.Ingestions() {
		if node := v.CameraNode(row); node != "" && !alive[node] {
			stranded[node] = append(stranded[node], row)
		}
	}
	return stranded
}

// strandedCameraFindings reports the pinned and the other cameras of each node, which have different remedies.
func strandedCameraFindings(stranded map[wire.NodeName][]*wire.Ingestion) (list []wire.Finding) {
	for _, node := range slices.Sorted(maps.Keys(stranded)) {
		for _, pinned := range []bool{true, false} {
			rows := slices.DeleteFunc(slices.Clone(stranded[node]), func(row *wire.Ingestion) bool { return (row.Camera.Node != "") != pinned })
			if len(rows) == 0 {
				continue
			}

			noun, remedy := "camera", "Start the node's agent. Otherwise each camera waits until its source or its cluster has moved to another node."
			if pinned {
				noun, remedy = "pinned camera", "Start the node's agent, or move each camera with framedb camera update SOURCE --node NODE."
			}

			list = append(list, wire.Finding{Grade: wire.GradeWrong, Check: findings.Ingest, Node: node, Source: rows[0].Source, Sources: len(rows),
				What:   fmt.Sprintf("node %s is unreachable, and with it %s, such as that of source %s", node, findings.Count(len(rows), noun), rows[0].Source),
				Remedy: remedy, Command: "framedb camera list"})
		}
	}
	return list
}
