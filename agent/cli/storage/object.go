package storage

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/lib/objectdir"
	"github.com/framedb/framedb/internal/persistent/expiry"
)

func objectCommand(a *command.App) *cobra.Command {
	cmd := command.Group("object", "Put, get, list, copy and delete objects, in memory or on disk",
		objectPutCommand(a), objectGet(a), objectCat(a), objectStat(a), objectList(a), objectDiskUsage(a), objectRemove(a), objectCopy(a), objectMove(a))
	for _, sub := range cmd.Commands() {
		addLocalFlag(sub)
	}
	cmd.AddCommand(objectWarm(a), objectWatch(a))

	cmd.Long = `Put, get, list, copy and delete objects, in memory or on disk.

An object is named BUCKET/KEY. The key is used literally and may contain slashes. A key
that ends with a slash, or is empty, stands for all objects with that prefix, like a
directory. To use your files without a copy, see framedb bucket link.

In place of BUCKET you can name any other instance: one of storage create, a cluster, or
a member of a cluster. A prefix does not stand for the frames there, unless you give
--frames. A command on a node goes to such an instance directly, while a bucket's objects
always go through the agent.

With --local, the name of a set stands for its member on this node.`
	return cmd
}

// oneObject parses the name of a single object.
func oneObject(s *command.Session, arg string) (objectdir.Name, error) {
	n, err := objectdir.Parse(arg)
	if err == nil {
		err = objects.Key(n.Key).Validate()
	}
	return n, command.Usage(s.Cmd, err)
}

func objectStat(a *command.App) *cobra.Command {
	return &cobra.Command{
		Use:               "stat BUCKET/KEY",
		Short:             "Show an object's metadata",
		ValidArgsFunction: completeObjects(a, 1, nil),
		RunE: runOnObjects(a, 1, func(ctx context.Context, s *command.Session, args []string) error {
			n, err := oneObject(s, args[0])
			if err != nil {
				return err
			}
			at, err := s.OpenObjects(ctx, n.ID)
			if err != nil {
				return err
			}
			info, err := at.Stat(ctx, objects.Key(n.Key))
			if err != nil {
				return err
			}

			info.Expires = expiry.Earliest(rulesToShow(ctx, s, at), &info)
			return s.Print(info, func() { objectDetails(s, info) })
		}),
	}
}

func objectDetails(s *command.Session, info objects.Info) {
	t := command.NewTable(s.Out)
	t.Row("key", info.Key)
	t.Row("size", fmt.Sprintf("%s (%d bytes)", command.FormatBytes(info.Size), info.Size))
	if info.Linked {
		t.Row("stamp", info.Sum)
	} else {
		t.Row("checksum", info.Sum)
	}
	t.Row("content type", info.ContentType)
	for _, name := range slices.Sorted(maps.Keys(info.User)) {
		t.Row("meta "+name, info.User[name])
	}
	t.Row("created", formatTime(info.Created))
	t.Row("modified", formatTime(info.Modified))
	t.Row("expires", formatTime(info.Expires))
	if info.Foreign {
		t.Row("note", "another program wrote it; the checksum was computed just now")
	}
	if info.Linked {
		t.Row("note", "it is a linked file, which FrameDB only reads; the stamp changes with its size or time")
	}
	t.Flush()
}

// formatTime formats t, or returns "" for the zero time.
func formatTime(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339)
}

func objectList(a *command.App) *cobra.Command {
	var limit int
	var byFolder bool
	cmd := &cobra.Command{
		Use:     "ls BUCKET[/PREFIX]",
		Aliases: []string{"list"},
		Short:   "List objects whose keys begin with a prefix, sorted by key",
		Long: `List objects whose keys begin with a prefix, sorted by key. For the name of a set, it
lists one member after another, and fails if one of them does not answer.`,
		Example:           "  framedb object ls corpus/crops/\n  framedb object ls corpus -o json",
		ValidArgsFunction: completeObjects(a, 1, nil),
		RunE: runOnObjects(a, 1, func(ctx context.Context, s *command.Session, args []string) error {
			n, err := objectdir.Parse(args[0])
			if err != nil {
				return command.Usage(s.Cmd, err)
			}

			if byFolder {
				return listFolder(ctx, s, n, min(max(limit, 1), math.MaxInt32))
			}

			list, more, err := listInstance(ctx, s, n, max(limit, 1))
			if set, isSet := setBehind(ctx, s, n.ID, err); isSet {
				return listSet(ctx, s, set, n, max(limit, 1))
			} else if err != nil {
				return err
			}

			return errors.Join(s.Print(command.NotNil(list), func() { objectTable(s, list) }), checkWholeList(s, more))
		}),
	}
	addFramesFlag(cmd)
	cmd.Flags().IntVar(&limit, "limit", 1000, "maximum number of objects; without this flag, a longer list is an error")
	cmd.Flags().BoolVar(&byFolder, "folders", false, "list one folder, and show each subfolder in place of its objects")
	return cmd
}

// checkWholeList fails for a list that the default limit has cut, which a script would take for all objects.
func checkWholeList(s *command.Session, isCut bool) error {
	const truncated = "the list is truncated: raise --limit"

	switch {
	case !isCut:
	case s.Cmd.Flags().Changed("limit"):
		s.Note(truncated)
	default:
		return errors.New(truncated)
	}
	return nil
}

func listInstance(ctx context.Context, s *command.Session, n objectdir.Name, limit int) (list []objects.Info, more bool, err error) {
	at, err := s.OpenObjects(ctx, n.ID)
	if err != nil {
		return nil, false, err
	}
	if list, more, err = listFirst(ctx, s, at, n.Key, limit); len(list) == 0 {
		return list, more, err
	}

	rules := rulesToShow(ctx, s, at)
	for i := range list {
		list[i].Expires = expiry.Earliest(rules, &list[i])
	}
	return list, more, err
}

// listFirst returns the first objects with a prefix, in the order of their keys.
func listFirst(ctx context.Context, s *command.Session, at command.ObjectStore, prefix string, limit int) (list []objects.Info, more bool, err error) {
	needed := limit
	if at.IsCluster {
		needed = -1 // any page may have the first key
	}

	list, more, err = listBelow(ctx, s, at, prefix, needed)
	if len(list) > limit {
		return list[:limit], true, err
	}
	return list, more, err
}

func objectTable(s *command.Session, list []objects.Info) {
	t := command.NewTable(s.Out, "KEY", "SIZE", "MODIFIED", "EXPIRES", "TYPE")
	for _, o := range list {
		t.Row(objectCells(o)...)
	}
	t.Flush()
}

func objectCells(o objects.Info) []any {
	if o.Damaged {
		return []any{o.Key, "damaged", "", "", ""}
	}

	kind := o.ContentType
	if o.Linked {
		kind = command.JoinSet(", ", kind, "linked")
	}
	return []any{o.Key, command.FormatBytes(o.Size), formatTime(o.Modified), formatTime(o.Expires), kind}
}

func addFramesFlag(cmd *cobra.Command) {
	cmd.Flags().Bool("frames", false, "treat the frames below a prefix as objects")
}

// listBelow is like objectdir.List, but omits frames unless the command has --frames.
func listBelow(ctx context.Context, s *command.Session, at command.ObjectStore, prefix string, limit int) (list []objects.Info, more bool, err error) {
	withFrames, _ := s.Cmd.Flags().GetBool("frames")
	return objectdir.List(ctx, at.Store, prefix, limit, func(o objects.Info) bool { return o.IsFrame() && !withFrames })
}
