package jobwire

import (
	"net/http"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// HeaderFeatures lists an agent's features, in its responses to a worker's upgrade and to a request
// for results. An older agent ignores the fields that it does not know. So a worker looks at this header
// before its hello, which may change the job.
const HeaderFeatures = "Framedb-Job-Features"

// HeaderWarning, in the response to an upgrade, has a sentence that a worker shows to its user once for each run.
const HeaderWarning = "Framedb-Job-Warning"

// FeatureSelection means that the agent knows exclude, and applies a reader's own selection.
const FeatureSelection = "selection"

// FeatureFrames means that the agent knows frames and keep_ms, and the selections among recordings.
const FeatureFrames = "frames"

// FeatureKind means that the agent knows kind, in a hello and in a reader's selection.
const FeatureKind = "kind"

// FeatureFiles means that the agent knows files, in a hello and in each request about a job.
const FeatureFiles = "files"

// FeatureParts means that the agent knows rows and parts, and gives partial results to a reader that asks for them.
const FeatureParts = "parts"

// FeatureShard means that the agent knows shard.
const FeatureShard = "shard"

// FeatureRestore means that the agent knows restore.
const FeatureRestore = "restore"

// FeatureInputs means that the agent knows inputs in a request for results, and answers in a redo.
const FeatureInputs = "inputs"

// FeatureOutage means that the agent knows max_outage_ms.
const FeatureOutage = "outage"

// FeaturePrefetch means that the agent knows no_prefetch.
const FeaturePrefetch = "prefetch"

// FeatureMissingInputs means that the agent knows missing_inputs and scan, in a request for results.
const FeatureMissingInputs = "missing_inputs"

// FeatureRowOptions means that the agent knows row_options.
const FeatureRowOptions = "row_options"

// FeatureCheckpointParts means that checkpoint_dir also serves rows and frames, and that its readers may give of.
const FeatureCheckpointParts = "checkpoint_parts"

// FeatureCheckpointDir means that the agent knows checkpoint_dir, for whole files.
const FeatureCheckpointDir = "checkpoint_dir"

// Features is the value of HeaderFeatures. Commas separate the features.
const Features = FeatureCheckpointParts + "," + FeatureFiles + "," + FeatureInputs + "," +
	FeatureSelection + "," + FeatureFrames + "," + FeatureKind + "," + FeatureParts + "," + FeaturePrefetch +
	"," + FeatureShard + "," + FeatureRestore +
	"," + FeatureOutage + "," + FeatureMissingInputs + "," + FeatureRowOptions + "," + FeatureCheckpointDir

// HasFeature reports whether a response confirms a feature.
func HasFeature(header http.Header, feature string) bool {
	return slices.Contains(strings.Split(header.Get(HeaderFeatures), ","), feature)
}

// Confirm returns an ErrConflict if the agent of a response would ignore a field that the hello needs.
func (h *Hello) Confirm(header http.Header) error {
	if len(h.Exclude) > 0 && !HasFeature(header, FeatureSelection) {
		return ErrOlderAgent("exclude")
	}
	if h.Files != "" && !HasFeature(header, FeatureFiles) {
		return ErrOlderAgent("files")
	}
	if h.Kind != "" && !HasFeature(header, FeatureKind) {
		return ErrOlderAgent("kind")
	}
	if h.MaxOutageMS > 0 && !HasFeature(header, FeatureOutage) {
		return ErrOlderAgent("max_outage")
	}
	return nil
}

// ErrOlderAgent returns the error for a field that an agent has not confirmed.
func ErrOlderAgent(field string) error {
	return wire.InField(field, wire.Errorf(wire.CodeConflict, "this agent is too old for this option: upgrade all agents"))
}
