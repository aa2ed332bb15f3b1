package cli

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/storage/objectdir"
)

func objectCommand(a *app) *cobra.Command {
	cmd := group("object", "Put, get, list, copy and delete the objects of a bucket",
		objectPutCommand(a), objectGet(a), objectStat(a), objectList(a), objectRemove(a), objectCopy(a))
	cmd.Long = `Put, get, list, copy and delete the objects of a bucket.

An object is named BUCKET/KEY. The key is used literally and may contain slashes. A key
that ends with a slash, or is empty, stands for all objects with that prefix, like a
directory. To use your files without a copy, see framedb bucket link.

In place of BUCKET you can name any other instance: one of storage create, a cluster, or
a member of a cluster. A prefix does not stand for the frames there, unless you give
--frames. A command on a node goes to such an instance directly, while a bucket's objects
always go through the agent.`
	return cmd
}

// oneObject parses the name of a single object.
func oneObject(s *session, arg string) (objectdir.Name, error) {
	n, err := objectdir.Parse(arg)
	if err == nil {
		err = objects.Key(n.Key).Validate()
	}
	return n, usage(s.cmd, err)
}

func objectStat(a *app) *cobra.Command {
	return &cobra.Command{
		Use:               "stat BUCKET/KEY",
		Short:             "Show an object's metadata",
		ValidArgsFunction: completeObjects(a, 1, nil),
		RunE: a.run(func(ctx context.Context, s *session, args []string) error {
			n, err := oneObject(s, args[0])
			if err != nil {
				return err
			}
			at, err := s.openObjects(ctx, n.ID)
			if err != nil {
				return err
			}
			info, err := at.Stat(ctx, objects.Key(n.Key))
			return s.result(info, err, func() { objectDetails(s, info) })
		}),
	}
}

func objectDetails(s *session, info objects.Info) {
	t := newTable(s.out)
	t.row("key", info.Key)
	t.row("size", fmt.Sprintf("%s (%d bytes)", formatBytes(info.Size), info.Size))
	if info.Linked {
		t.row("stamp", info.Sum)
	} else {
		t.row("checksum", info.Sum)
	}
	t.row("content type", info.ContentType)
	for _, name := range slices.Sorted(maps.Keys(info.User)) {
		t.row("meta "+name, info.User[name])
	}
	t.row("created", formatTime(info.Created))
	t.row("modified", formatTime(info.Modified))
	t.row("expires", formatTime(info.Expires))
	if info.Foreign {
		t.row("note", "another program wrote it; the checksum was computed just now")
	}
	if info.Linked {
		t.row("note", "it is a linked file, which FrameDB only reads; the stamp changes with its size or time")
	}
	t.flush()
}

// formatTime formats t, or returns "" for the zero time.
func formatTime(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339)
}

func objectList(a *app) *cobra.Command {
	var limit int
	cmd := &cobra.Command{
		Use:               "ls BUCKET[/PREFIX]",
		Aliases:           []string{"list"},
		Short:             "List objects whose keys begin with a prefix",
		Example:           "  framedb object ls corpus/crops/\n  framedb object ls corpus -o json",
		ValidArgsFunction: completeObjects(a, 1, nil),
		RunE: a.run(func(ctx context.Context, s *session, args []string) error {
			n, err := objectdir.Parse(args[0])
			if err != nil {
				return usage(s.cmd, err)
			}
			at, err := s.openObjects(ctx, n.ID)
			if err != nil {
				return err
			}
			list, more, err := listBelow(ctx, s, at, n.Key, max(limit, 1))
			if err != nil {
				return err
			}
			if more {
				s.note("the list is truncated: raise --limit")
			}
			return s.print(notNil(list), func() { objectTable(s, list) })
		}),
	}
	addFramesFlag(cmd)
	cmd.Flags().IntVar(&limit, "limit", 1000, "maximum number of objects")
	return cmd
}

func objectTable(s *session, list []objects.Info) {
	t := newTable(s.out, "KEY", "SIZE", "MODIFIED", "EXPIRES", "TYPE")
	for _, o := range list {
		if o.Damaged {
			t.row(o.Key, "damaged", "", "", "")
			continue
		}

		kind := o.ContentType
		if o.Linked {
			kind = joinSet(", ", kind, "linked")
		}
		t.row(o.Key, formatBytes(o.Size), formatTime(o.Modified), formatTime(o.Expires), kind)
	}
	t.flush()
}

func addFramesFlag(cmd *cobra.Command) {
	cmd.Flags().Bool("frames", false, "treat the frames below a prefix as objects")
}

// listBelow is like objectdir.List, but omits frames unless the command has --frames.
func listBelow(ctx context.Context, s *session, at objectStore, prefix string, limit int) (list []objects.Info, more bool, err error) {
	withFrames, _ := s.cmd.Flags().GetBool("frames")
	return objectdir.List(ctx, at.Store, prefix, limit, func(o objects.Info) bool { return o.IsFrame() && !withFrames })
}

// storedBelow returns the objects with a prefix by their keys.
func storedBelow(ctx context.Context, at objectStore, prefix string) (map[objects.Key]objects.Info, error) {
	list, _, err := objectdir.List(ctx, at.Store, prefix, -1, objects.Info.IsFrame)
	stored := make(map[objects.Key]objects.Info, len(list))
	for _, o := range list {
		stored[o.Key] = o
	}
	return stored, err
}
