package sources

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/metadata"
)

func frameDecr(a *command.App) *cobra.Command {
	var sizes []string
	var by int64
	cmd := withMapping(a, &cobra.Command{
		Use:   "decr SOURCE COUNTKEY...",
		Short: "Decrement reference counts; a frame is deleted at zero",
		Long: `Decrement reference counts atomically. At zero the count key and the data of the
named sizes are deleted. --sizes defaults to the mapping's sizes or, if it has none,
to all sizes that the cluster has recorded for the source. Data of other sizes is swept
within minutes.

If a frame does not exist, the others are decremented and the exit code is 3.`,
		Example: "  framedb frame decr camera-001 'ref__camera-001?0?0__7' --by 1",
	}, func(ctx context.Context, s *command.Session, mapping wire.Mapping, args []string) error {
		if len(sizes) == 0 {
			sizes = metadata.Parse(mapping.Metadata).Sizes
		}
		if len(sizes) > wire.MaxIngestSizes && !s.Cmd.Flags().Changed("sizes") {
			sizes = nil // too many for one decrement; nil means all known sizes
		}
		store, err := openFrames(ctx, s, mapping)
		if err != nil {
			return err
		}
		return decrement(ctx, s, store, args[1:], by, sizes)
	})
	cmd.Flags().Int64Var(&by, "by", 1, "how much to subtract")
	cmd.Flags().StringSliceVar(&sizes, "sizes", nil, "the sizes to delete at zero (default: the mapping's, else all)")
	return cmd
}

func decrement(ctx context.Context, s *command.Session, store frameStore, keys []string, by int64, sizes []string) error {
	var batch []wire.Decrement
	for _, key := range keys {
		batch = append(batch, wire.Decrement{Key: key, By: by, Sizes: command.NotNil(sizes)})
	}
	results, err := store.decrement(ctx, batch)
	if err != nil {
		return err
	}
	return printDecremented(s, results)
}

func printDecremented(s *command.Session, results []wire.Decremented) error {
	if err := s.Print(command.NotNil(results), func() { decrementTable(s, results) }); err != nil {
		return err
	}
	var missing []string
	for _, r := range results {
		if r.Missing {
			missing = append(missing, r.Key)
		}
	}
	return missingKeys(missing)
}

// missingKeys returns an ErrNotFound that names the keys, or nil if keys is empty.
func missingKeys(keys []string) error {
	switch len(keys) {
	case 0:
		return nil
	case 1:
		return wire.Errorf(wire.CodeNotFound, "there is no key %s", keys[0])
	}
	return wire.Errorf(wire.CodeNotFound, "%d keys do not exist: %s", len(keys), strings.Join(keys, " "))
}

func decrementTable(s *command.Session, results []wire.Decremented) {
	t := command.NewTable(s.Out, "COUNT KEY", "LEFT", "DATA KEYS DELETED")
	for _, r := range results {
		left := fmt.Sprint(r.Remaining)
		if r.Missing {
			left = "missing"
		}
		t.Row(r.Key, left, r.Deleted)
	}
	t.Flush()
}

func frameRemove(a *command.App) *cobra.Command {
	var tag string
	cmd := &cobra.Command{
		Use:   "rm SOURCE KEY...",
		Short: "Delete keys of frames, regardless of their reference counts",
		Long: `Delete data keys and count keys, regardless of the reference count. Use this for
abandoned frames; framedb frame ls lists them.

This goes to Redis directly, so run it on the node.`,
		Example:           "  framedb frame rm camera-001 'camera-001?0?0__7__608x608' 'ref__camera-001?0?0__7'",
		ValidArgsFunction: a.CompleteSources(nil),
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			for _, key := range args[1:] {
				if err := checkKeyOf(s.Cmd, key, wire.SourceID(args[0])); err != nil {
					return err
				}
			}
			store, err := openSource(ctx, s, wire.SourceID(args[0]), wire.NodeTag(tag))
			if err != nil {
				return err
			}
			gone, missing, err := removeKeys(ctx, store, args[1:])
			printed := s.Print(command.NotNil(gone), func() {
				for _, key := range gone {
					fmt.Fprintf(s.Out, "%s is gone\n", key)
				}
			})
			return errors.Join(err, missingKeys(missing), printed)
		}),
	}
	addTagFlag(a, cmd, &tag)
	return cmd
}

// checkKeyOf rejects a key that is not a frame key of source, so that a typo cannot delete
// unrelated data.
func checkKeyOf(cmd *cobra.Command, key string, source wire.SourceID) error {
	frame, isCount := wire.ParseCountKey(key)
	if !isCount {
		var isData bool
		if frame, _, isData = wire.ParseDataKey(key); !isData {
			return command.Usagef(cmd, "%q is not a frame key: give P__n__<WxH> or ref__P__n, as framedb frame --help says", key)
		}
	}
	if frame.Source() != source {
		return command.Usagef(cmd, "%s belongs to source %s, not %s", key, frame.Source(), source)
	}
	return nil
}

func removeKeys(ctx context.Context, store frameStore, keys []string) (gone, missing []string, err error) {
	for _, key := range keys {
		found, err := store.remove(ctx, key)
		switch {
		case err != nil:
			return gone, missing, err
		case found:
			gone = append(gone, key)
		default:
			missing = append(missing, key)
		}
	}
	return gone, missing, nil
}
