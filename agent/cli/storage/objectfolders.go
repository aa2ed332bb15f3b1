package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/objectdir"
	"github.com/framedb/framedb/internal/persistent/expiry"
)

// eachInstance calls f for an instance, or for each member of a set. It fails unless all answer.
func eachInstance(ctx context.Context, s *command.Session, id wire.FrameDBID, f func(command.ObjectStore) error) error {
	visit := func(id wire.FrameDBID) error {
		at, err := s.OpenObjects(ctx, id)
		if err != nil {
			return err
		}
		return f(at)
	}

	err := visit(id)
	set, isSet := setBehind(ctx, s, id, err)
	if !isSet {
		return err
	}
	if set.Hidden > 0 {
		return wire.Errorf(wire.CodeForbidden, "the token does not allow %s of %s: name a member, or give --local", command.Plural(set.Hidden, "member"), id)
	}

	for _, member := range set.Members {
		if err := visit(member.ID); err != nil {
			return fmt.Errorf("%s: %w", member.ID, err)
		}
	}
	return nil
}

// folderEntry is an object or a subfolder. ID is set for an object in a member of a set.
type folderEntry struct {
	ID wire.FrameDBID `json:"framedb_id,omitempty"`
	objects.Entry
}

// listFolder prints the objects and the subfolders of one folder.
func listFolder(ctx context.Context, s *command.Session, n objectdir.Name, limit int) error {
	withFrames, _ := s.Cmd.Flags().GetBool("frames")
	opts := objects.ListOptions{Prefix: n.AsPrefix(), Delimiter: "/", Limit: min(limit+1, objects.MaxPage)}

	all := []folderEntry{}
	err := eachInstance(ctx, s, n.ID, func(at command.ObjectStore) error {
		before := len(all)
		rules := sync.OnceValue(func() wire.ExpiryRules { return rulesToShow(ctx, s, at) })
		for entry, err := range at.All(ctx, opts) {
			if err != nil || (len(all)-before > limit && !at.IsCluster) { // any page of a cluster may have the first key
				return err
			}

			if !entry.IsFolder {
				entry.Expires = expiry.Earliest(rules(), &entry.Info)
			}

			switch {
			case entry.IsFrame() && !withFrames:
			case entry.IsFolder || at.ID == n.ID:
				all = append(all, folderEntry{Entry: entry})
			default:
				all = append(all, folderEntry{at.ID, entry})
			}
		}
		return nil
	})
	if err != nil {
		return err
	}

	byKey := func(a, b folderEntry) int { return cmp.Or(cmp.Compare(a.Key, b.Key), cmp.Compare(a.ID, b.ID)) }
	slices.SortFunc(all, byKey)
	all = slices.CompactFunc(all, func(a, b folderEntry) bool { return byKey(a, b) == 0 })

	shown := all[:min(len(all), limit)]
	return errors.Join(s.Print(shown, func() { folderTable(s, shown) }), checkWholeList(s, len(all) > limit))
}

func folderTable(s *command.Session, all []folderEntry) {
	first := 1
	if slices.ContainsFunc(all, func(e folderEntry) bool { return e.ID != "" }) {
		first = 0
	}

	t := command.NewTable(s.Out, []string{"ID", "KEY", "SIZE", "MODIFIED", "EXPIRES", "TYPE"}[first:]...)
	for _, e := range all {
		cells := objectCells(e.Info)
		if e.IsFolder {
			cells = []any{e.Key, "", "", "", "folder"}
		}
		t.Row(append([]any{e.ID}, cells...)[first:]...)
	}
	t.Flush()
}

// folderUsage sums the objects below a folder.
type folderUsage struct {
	Folder  string `json:"folder"`
	Objects int64  `json:"objects"`
	Bytes   int64  `json:"bytes"`
	// LinkedBytes is the part of Bytes in linked files, which take no space in the bucket.
	LinkedBytes int64 `json:"linked_bytes,omitempty"`
}

func (u *folderUsage) add(o *objects.Info) {
	u.Objects++
	u.Bytes += o.Size
	if o.Linked {
		u.LinkedBytes += o.Size
	}
}

// diskUsage is the output of object du.
type diskUsage struct {
	folderUsage
	Subfolders []folderUsage `json:"subfolders"`
	// Own sums the objects that are in no subfolder.
	Own folderUsage `json:"own"`
}

func objectDiskUsage(a *command.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "du BUCKET[/FOLDER/]",
		Short: "Sum the objects and bytes of a folder, by subfolder",
		Long: `Sum the objects and bytes of a folder, by subfolder. The row "(this folder)" has the
objects that are in no subfolder. For the name of a set, it sums all members.`,
		Example:           "  framedb object du corpus\n  framedb object du corpus/crops/ -o json",
		ValidArgsFunction: completeObjects(a, 1, nil),
		RunE: runOnObjects(a, 1, func(ctx context.Context, s *command.Session, args []string) error {
			n, err := objectdir.Parse(args[0])
			if err != nil {
				return command.Usage(s.Cmd, err)
			}

			usage, err := sumFolder(ctx, s, n)
			return s.Result(usage, err, func() { usageTable(s, &usage) })
		}),
	}
	addFramesFlag(cmd)
	return cmd
}

func sumFolder(ctx context.Context, s *command.Session, n objectdir.Name) (diskUsage, error) {
	withFrames, _ := s.Cmd.Flags().GetBool("frames")
	total := folderUsage{Folder: n.AsPrefix()}
	own := folderUsage{Folder: total.Folder}
	subfolders := map[string]folderUsage{}

	err := eachInstance(ctx, s, n.ID, func(at command.ObjectStore) error {
		seen := map[objects.Key]bool{} // only a cluster lists a key twice
		for entry, err := range at.All(ctx, objects.ListOptions{Prefix: total.Folder, Limit: objects.MaxPage}) {
			if err != nil {
				return err
			}
			if seen[entry.Key] || (entry.IsFrame() && !withFrames) {
				continue
			}
			if at.IsCluster {
				seen[entry.Key] = true
			}

			total.add(&entry.Info)
			if name, _, isBelow := strings.Cut(strings.TrimPrefix(string(entry.Key), total.Folder), "/"); isBelow {
				sub := subfolders[name]
				sub.Folder = total.Folder + name + "/"
				sub.add(&entry.Info)
				subfolders[name] = sub
			} else {
				own.add(&entry.Info)
			}
		}
		return nil
	})

	sorted := slices.SortedFunc(maps.Values(subfolders), func(a, b folderUsage) int { return cmp.Compare(a.Folder, b.Folder) })
	return diskUsage{total, command.NotNil(sorted), own}, err
}

func usageTable(s *command.Session, usage *diskUsage) {
	t := command.NewTable(s.Out, "FOLDER", "OBJECTS", "SIZE")
	row := func(name string, u folderUsage) {
		size := command.FormatBytes(u.Bytes)
		if u.LinkedBytes > 0 {
			size += fmt.Sprintf(" (%s linked)", command.FormatBytes(u.LinkedBytes))
		}
		t.Row(name, u.Objects, size)
	}

	for _, sub := range usage.Subfolders {
		row(sub.Folder, sub)
	}
	if usage.Own.Objects > 0 {
		row("(this folder)", usage.Own)
	}
	row("total", usage.folderUsage)
	t.Flush()
}
