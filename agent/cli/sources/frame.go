package sources

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
)

func frameCommand(a *command.App) *cobra.Command {
	cmd := command.Group("frame", "Write and read frames, and change their reference counts",
		framePut(a), frameGet(a), frameDecr(a), frameRetain(a), frameList(a), frameRemove(a))
	cmd.Long = `Write and read frames, and change their reference counts. With P standing for
SOURCE?<update counter>?<restart counter> and frame number n:

  P__n__<WxH>   the data of one size
  ref__P__n     the reference count

On a node this goes to Redis directly; from elsewhere it goes through the agent.`
	return cmd
}

func frameGet(a *command.App) *cobra.Command {
	var tag, file string
	cmd := &cobra.Command{
		Use:               "get SOURCE KEY",
		Short:             "Read one data key",
		Example:           "  framedb frame get camera-001 'camera-001?0?0__7__608x608' --out shot.jpg",
		ValidArgsFunction: a.CompleteSources(nil),
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			switch {
			case s.Cmd.Flags().Changed("output"):
				return command.Usagef(s.Cmd, "--output does not apply to frame data: give --out FILE")
			case file == "-" && s.Terminal(s.Out):
				return command.Usagef(s.Cmd, "a frame is not written to a terminal: give --out FILE")
			}
			store, err := openSource(ctx, s, wire.SourceID(args[0]), wire.NodeTag(tag))
			if err != nil {
				return err
			}
			data, err := store.get(ctx, args[1])
			if err != nil {
				return err
			}
			if file == "-" {
				_, err = s.Out.Write(data)
				return err
			}
			return writeFrame(ctx, s, file, data)
		}),
	}
	cmd.Flags().StringVar(&file, "out", "-", "the file to write, - for stdout")
	addTagFlag(a, cmd, &tag)
	return cmd
}

// writeFrame writes the FILE of frame get. An existing file gets no wider permissions.
func writeFrame(ctx context.Context, s *command.Session, file string, data []byte) error {
	to, err := s.FindDestination(file)
	if err != nil {
		return err
	}
	mode := os.FileMode(0o644)
	if info, err := os.Stat(to.Path); err == nil {
		mode = info.Mode().Perm()
	}
	err = to.Copy(ctx, bytes.NewReader(data), mode)

	// A writable file may be impossible to replace, as a mount point or in a read-only directory.
	for _, cause := range []error{os.ErrPermission, syscall.EBUSY, syscall.EROFS, syscall.ENAMETOOLONG} {
		if errors.Is(err, cause) && !to.IsStream() {
			return os.WriteFile(to.Path, data, mode)
		}
	}
	return err
}

func frameList(a *command.App) *cobra.Command {
	var tag string
	var limit int
	cmd := &cobra.Command{
		Use:               "ls SOURCE",
		Aliases:           []string{"list"},
		Short:             "List a source's frames, their counts and sizes",
		ValidArgsFunction: a.CompleteSources(nil),
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			store, err := openSource(ctx, s, wire.SourceID(args[0]), wire.NodeTag(tag))
			if err != nil {
				return err
			}
			frames, more, err := listFrames(ctx, store, max(limit, 1))
			if err != nil {
				return err
			}

			const truncated = "the list is truncated: raise --limit"
			err = s.Print(command.NotNil(frames), func() { frameTable(s, frames) })
			if more && !s.Cmd.Flags().Changed("limit") {
				return errors.Join(err, errors.New(truncated))
			}
			if more {
				s.Note(truncated)
			}
			return err
		}),
	}
	cmd.Flags().IntVar(&limit, "limit", 1000, "maximum number of frames; without this flag, a longer list is an error")
	addTagFlag(a, cmd, &tag)
	return cmd
}

// listFrames reads pages until it has limit frames. It sorts, deduplicates and counts them,
// because a Redis cursor does none of that.
func listFrames(ctx context.Context, store frameStore, limit int) (all []wire.FrameInfo, more bool, err error) {
	for cursor := ""; ; {
		page, next, err := store.list(ctx, cursor, min(limit, wire.MaxPage))
		if err != nil {
			return nil, false, err
		}
		all = append(all, page...)
		if cursor = next; cursor == "" || len(all) >= limit {
			more = cursor != ""
			break
		}
	}
	slices.SortFunc(all, func(a, b wire.FrameInfo) int {
		return strings.Compare(sortKey(a.Frame), sortKey(b.Frame))
	})
	all = slices.CompactFunc(all, func(a, b wire.FrameInfo) bool { return a.Frame == b.Frame })
	return all[:min(limit, len(all))], more || len(all) > limit, nil
}

// sortKey orders frames by prefix, then by number.
func sortKey(frame string) string {
	if k, ok := wire.ParseFrame(frame); ok {
		return fmt.Sprintf("%s %020d", k.Prefix, k.Number)
	}
	return frame
}

func frameTable(s *command.Session, frames []wire.FrameInfo) {
	t := command.NewTable(s.Out, "FRAME", "COUNT", "SIZES")
	for _, f := range frames {
		var sizes []string
		for size, n := range f.Sizes {
			sizes = append(sizes, fmt.Sprintf("%s (%s)", size, command.FormatBytes(n)))
		}
		slices.Sort(sizes)
		count := fmt.Sprint(f.Count)
		if f.Count < 0 {
			count = "missing"
		}
		t.Row(f.Frame, count, strings.Join(sizes, ", "))
	}
	t.Flush()
}
