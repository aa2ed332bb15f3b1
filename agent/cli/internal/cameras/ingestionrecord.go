package cameras

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/framedb/framedb/agent/cli/internal/command"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/retry"
	"github.com/framedb/framedb/internal/video/recording"
)

// recorderTimeout is how long a command waits for the group of a recording.
const recorderTimeout = 3 * time.Second

// noteRecording warns of settings under which groups or a recording get no frames. Otherwise it
// waits for the recording's group, so that a script's next frames are recorded.
func noteRecording(ctx context.Context, s *command.Session, in *wire.Ingestion) {
	byGroup := recording.ByGroup(&in.IngestionSpec)
	if in.Target == "" && !byGroup {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, recorderTimeout)
	defer cancel()
	source, err := s.Client.Source(ctx, in.Source)
	hasGroups := slices.ContainsFunc(source.Routes, func(m wire.Route) bool { return wire.HasGroups(m.Metadata) })
	remedy := howToMap(in.Source)
	if len(source.Routes) > 0 {
		remedy = fmt.Sprintf("framedb source metadata %s --node-tag %s --groups", in.Source, source.Routes[0].NodeTag)
	}
	if byGroup && len(source.Routes) > 0 && source.Routes[0].Stage != nil {
		stage := source.Routes[0].Stage
		s.Note("warning: this stores the pictures of %s again. To record only the results, run framedb recording stop %s, then framedb recording start --stage %s --to %s",
			stage.Origin, in.Source, stage.Group, in.Record.Instance)
	}

	switch {
	case err != nil && !errors.Is(err, wire.ErrNotFound): // the settings are stored anyway
	case in.Target != "" && (hasGroups || byGroup):
		s.Note("warning: with --target, the consumer groups of %s get no ingested frames. To store the video and deliver it too, run framedb ingestion update %[1]s --target='', then framedb recording start %[1]s --to %[2]s", in.Source, in.Target)
	case byGroup && !hasGroups && in.Camera != nil:
		s.Note("warning: if the camera sends JPEGs, nothing is recorded until %s has consumer groups: %s", in.Source, remedy)
	case byGroup && !hasGroups:
		s.Note("warning: nothing is recorded until %s has consumer groups: %s", in.Source, remedy)
	case byGroup:
		for more := true; more; more = retry.Sleep(ctx, 20*time.Millisecond) {
			list, _ := s.Client.Groups(ctx, source.Routes[0].Cluster)
			if slices.ContainsFunc(list.Groups, func(g wire.Group) bool { return g.Name == recording.Group(in.Source) && len(g.Consumers) > 0 }) {
				return
			}
		}
	}
}

// howToMap returns the remedy for a source without groups. Mapping the name of a stage's source would block that stage.
func howToMap(source wire.SourceID) string {
	command := "framedb source map " + string(source) + " --groups"
	if stage, _, found := strings.Cut(string(source), "."); found {
		return "start the stage " + stage + ", which maps it; if that is no stage, run " + command
	}
	return command
}
