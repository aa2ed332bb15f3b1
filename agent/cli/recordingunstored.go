package cli

import (
	"context"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/video/recording"
)

// noteUnstored says which delayed segments stay on the nodes after a command, and how to store them.
// The command has succeeded, so a failure of this question is no error. framedb status has the same facts.
func (s *session) noteUnstored(ctx context.Context, concerns func(wire.WaitingSegments) bool) {
	unstored, _ := s.client.Unstored(ctx)
	for _, w := range unstored.Waiting {
		if !w.Delayed || !concerns(w) {
			continue
		}

		s.note("warning: %s of %s (%s) could not be stored in %s, and node %s keeps that on its disk. To store it elsewhere, run framedb recording start %s --to NEW",
			plural(w.Segments, "segment"), w.Source, formatBytes(w.Bytes), w.Instance, w.Node, recording.Argument(recording.Of(w.Source, w.Results)))
	}
}

func noteUnstoredOf(ctx context.Context, s *session, of wire.RecordingOf) {
	s.noteUnstored(ctx, func(w wire.WaitingSegments) bool { return recording.Of(w.Source, w.Results) == of })
}

// withUnstoredOfSource follows an action that ends the recording of its argument with noteUnstored.
func withUnstoredOfSource(run action) action {
	return func(ctx context.Context, s *session, args []string) error {
		err := run(ctx, s, args)
		if err == nil {
			noteUnstoredOf(ctx, s, wire.RecordingOf{Source: wire.SourceID(args[0])})
		}
		return err
	}
}

// withUnstoredForInstances follows an action that removes the instances in its arguments with noteUnstored.
func withUnstoredForInstances(run action) action {
	return func(ctx context.Context, s *session, args []string) error {
		err := run(ctx, s, args)
		s.noteUnstored(ctx, func(w wire.WaitingSegments) bool {
			return w.Stranded && slices.ContainsFunc(args, func(id string) bool { return isOrIsMemberOf(id, w.Instance) })
		})
		return err
	}
}

// isOrIsMemberOf goes by the name, because the instance is gone.
func isOrIsMemberOf(id string, name wire.FrameDBID) bool {
	return id == string(name) || strings.HasPrefix(id, string(name)+"-")
}

// discardUnstored is recording stop --discard-unstored, after the stop.
func discardUnstored(ctx context.Context, s *session, of wire.RecordingOf) error {
	discarded, err := s.client.DiscardUnstored(ctx, of)
	if err != nil {
		return err
	}

	for _, w := range discarded.Waiting {
		s.note("discarded %s of %s (%s) on node %s", plural(w.Segments, "segment"), w.Source, formatBytes(w.Bytes), w.Node)
	}
	if len(discarded.Unreachable) > 0 {
		return wire.Errorf(wire.CodeUnavailable, "%s did not answer, and may keep more: repeat the command later", join(discarded.Unreachable))
	}
	if len(discarded.Waiting) == 0 {
		s.note("no node keeps unstored segments of that recording")
	}
	return nil
}
