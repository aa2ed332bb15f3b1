package sources

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
)

func ingestionUpdate(a *command.App) *cobra.Command {
	var o ingestionFlags
	cmd := &cobra.Command{
		Use:   "update SOURCE",
		Short: "Change the named ingestion settings of a source, and keep the others",
		Long: `Change the named ingestion settings of a source, and keep the others, including its camera
and its recording. An empty value or 0 restores a default.`,
		Example:           "  framedb ingestion update gate --ack master --keep-frames 1000",
		ValidArgsFunction: a.CompleteSources(nil),
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			source := wire.SourceID(args[0])
			in, err := ingestionOrDefaults(ctx, s, source)
			if err != nil {
				return err
			}
			if !o.overlay(s.Cmd, &in.IngestionSpec) {
				return command.Usagef(s.Cmd, "name what to change, such as --ack master")
			}

			in, err = s.Client.PutIngestionIf(ctx, source, in.IngestionSpec, in.ModifyIndex)
			if errors.Is(err, wire.ErrPrecondition) {
				return wire.Errorf(wire.CodeConflict, "somebody else has just changed the settings of %s: repeat the command", source)
			} else if err != nil {
				return inFlag(err)
			}
			return printIngestion(ctx, s, &in)
		}),
	}
	o.add(a, cmd)
	return cmd
}

// ingestionOrDefaults returns the settings of a source, which are empty if it has none.
func ingestionOrDefaults(ctx context.Context, s *command.Session, source wire.SourceID) (wire.Ingestion, error) {
	in, err := s.Client.Ingestion(ctx, source)
	if errors.Is(err, wire.ErrNotFound) {
		return wire.Ingestion{}, nil
	}
	return in, err
}

// overlay copies the flags that were given into spec, and reports whether there were any.
func (fl *ingestionFlags) overlay(cmd *cobra.Command, spec *wire.IngestionSpec) (named bool) {
	queue := cmp.Or(spec.Queue, &wire.IngestQueue{Kind: wire.QueueList})
	directory := cmp.Or(spec.Directory, &wire.IngestDirectory{})

	// One choice for the stored files replaces the other.
	if fl.directory.Delete || fl.directory.Done != "" {
		directory.Done, directory.Delete = "", false
	}

	for flag, set := range map[string]func(){
		"target":               func() { spec.Target = fl.spec.Target },
		"sizes":                func() { spec.Sizes = fl.spec.Sizes },
		"ref-count":            func() { spec.RefCount = fl.spec.RefCount },
		"ack":                  func() { spec.Ack = fl.spec.Ack },
		"batch-frames":         func() { spec.BatchFrames = fl.spec.BatchFrames },
		"batch-bytes":          func() { spec.BatchBytes = int64(fl.batchBytes) },
		"linger":               func() { spec.Linger = fl.linger.Milliseconds() },
		"ttl":                  func() { spec.TTL = fl.ttl.Milliseconds() },
		"keep-age":             func() { spec.Retention.Age = fl.keepTo.Milliseconds() },
		"keep-bytes":           func() { spec.Retention.Bytes = int64(fl.keep) },
		"keep-frames":          func() { spec.Retention.Frames = fl.spec.Retention.Frames },
		"queue-cluster":        func() { queue.Cluster = fl.queue.Cluster },
		"queue-key":            func() { queue.Key = fl.queue.Key },
		"queue-kind":           func() { queue.Kind = fl.queue.Kind },
		"queue-group":          func() { queue.Group = fl.queue.Group },
		"directory":            func() { directory.Path = fl.directory.Path },
		"directory-node":       func() { directory.Node = fl.directory.Node },
		"directory-pattern":    func() { directory.Pattern = fl.directory.Pattern },
		"directory-subfolders": func() { directory.Subfolders = fl.directory.Subfolders },
		"directory-done":       func() { directory.Done = fl.directory.Done },
		"directory-delete":     func() { directory.Delete = fl.directory.Delete },
		"format":               func() { directory.Format = fl.directory.Format },
	} {
		if !cmd.Flags().Changed(flag) {
			continue
		}

		set()
		named = true
		if strings.HasPrefix(flag, "queue") {
			spec.Queue = queue
		} else if strings.HasPrefix(flag, "directory") || flag == "format" {
			spec.Directory = directory
		}
	}
	return named
}

// removedBy describes the inputs and the recording of old that next lacks.
func removedBy(old, next *wire.IngestionSpec) (removed []string) {
	if c := old.Camera; c != nil && next.Camera == nil {
		removed = append(removed, "the camera "+c.URL)
	}
	if q := old.Queue; q != nil && next.Queue == nil {
		removed = append(removed, fmt.Sprintf("the queue %q in %s", q.Key, q.Cluster))
	}
	if d := old.Directory; d != nil && next.Directory == nil {
		removed = append(removed, fmt.Sprintf("the directory %q on %s", d.Path, d.Node))
	}
	if r := old.Record; r != nil && next.Record == nil {
		removed = append(removed, "the recording in "+string(r.Instance))
	}
	return removed
}

// replaceIngestion stores spec. It prints what that removes, and first asks on a terminal.
func replaceIngestion(ctx context.Context, s *command.Session, source wire.SourceID, spec wire.IngestionSpec, confirmed bool) (wire.Ingestion, error) {
	old, err := ingestionOrDefaults(ctx, s, source)
	if err != nil {
		return old, err
	}

	removed := removedBy(&old.IngestionSpec, &spec)
	if len(removed) > 0 && !confirmed {
		question := fmt.Sprintf("This replaces all settings. These commands change only some: camera update, recording start, ingestion update.\nRemove %s from the settings of %s?",
			strings.Join(removed, " and "), source)
		if err := s.Confirm(ctx, question); err != nil {
			return old, err
		}
	}

	in, err := s.Client.PutIngestion(ctx, source, spec)
	if err != nil {
		return in, inFlag(err)
	}
	noteRemoved(s, source, removed)
	return in, nil
}

func noteRemoved(s *command.Session, source wire.SourceID, removed []string) {
	for _, what := range removed {
		s.Note("removed from the settings of %s: %s", source, what)
	}
}
