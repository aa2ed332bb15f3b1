package cameras

import (
	"context"

	"github.com/framedb/framedb/agent/cli/internal/command"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/video/recording"
)

func noteUnstoredOf(ctx context.Context, s *command.Session, of wire.RecordingOf) {
	s.NoteUnstored(ctx, func(w wire.WaitingSegments) bool { return recording.Of(w.Source, w.Results) == of })
}

// withUnstoredOfSource follows an action that ends the recording of its argument with noteUnstored.
func withUnstoredOfSource(run command.Action) command.Action {
	return func(ctx context.Context, s *command.Session, args []string) error {
		err := run(ctx, s, args)
		if err == nil {
			noteUnstoredOf(ctx, s, wire.RecordingOf{Source: wire.SourceID(args[0])})
		}
		return err
	}
}

// discardUnstored is recording stop --discard-unstored, after the stop.
func discardUnstored(ctx context.Context, s *command.Session, of wire.RecordingOf) error {
	discarded, err := s.Client.DiscardUnstored(ctx, of)
	if err != nil {
		return err
	}

	for _, w := range discarded.Waiting {
		s.Note("discarded %s of %s (%s) on node %s", command.Plural(w.Segments, "segment"), w.Source, command.FormatBytes(w.Bytes), w.Node)
	}
	if len(discarded.Unreachable) > 0 {
		return wire.Errorf(wire.CodeUnavailable, "%s did not answer, and may keep more: repeat the command later", command.Join(discarded.Unreachable))
	}
	if len(discarded.Waiting) == 0 {
		s.Note("no node keeps unstored segments of that recording")
	}
	return nil
}
