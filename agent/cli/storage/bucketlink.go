package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/lib/shell"
)

// newBucketWait is how long bucket link waits for a bucket that it has created.
const newBucketWait = 2 * time.Minute

func bucketLink(a *command.App) *cobra.Command {
	var spec wire.LinkSpec
	var noWait bool

	cmd := &cobra.Command{
		Use:   "link BUCKET/FOLDER/ ORIGIN",
		Short: "Show existing files in a bucket, without a copy",
		Long: `Show the files of a directory, or the objects of an S3 prefix, as a read-only folder
of a bucket. Jobs and all readers use them as objects. FrameDB never changes them.
The command creates the bucket if there is none, and waits for the first scan.

ORIGIN is a directory below an entry of the agent's setting origins, or NAME:PREFIX
for an S3 entry. An agent with --dev takes any directory from its own user.
With the name of a set, each member links that path on its own node.
Link the same folder again to change it. Its patterns stay unless you give --exclude,
and --exclude '' drops them. Repeat the other flags that should stay.

A pattern without a slash matches a name at any depth. One with a slash matches the path
below ORIGIN. Symlinks to other files of the link are always followed. A personal agent
follows every symlink to a file that its user can read.

Linked files may have any size, never expire, and do not count towards --size. Their
content type comes from their extension. Puts and deletes in the folder are refused.

Another node takes over a --shared link within about 30s, if its setting origins allows
the path. The link does not move back by itself.`,
		Example: "  framedb bucket link corpus/photos/ photos\n  framedb bucket link corpus/talks/ /mnt/nas/talks --shared --exclude '*.tmp'\n" +
			"  framedb bucket link corpus/raw/ lake:2026/raw/",
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) (err error) {
			bucket, folder := command.SplitFolder(args[0])
			spec.Folder = folder

			namesFolder := folder != "" && bucket.Validate() == nil
			if !namesFolder && command.IsLocalDirectory(args[0]) && !command.IsLocalDirectory(args[1]) {
				return command.Usagef(s.Cmd, "%q is a directory: give BUCKET/FOLDER/ first, and then the origin", args[0])
			}

			if spec.Origin, err = originOf(args[1]); err != nil {
				return err
			}
			if slices.Equal(spec.Exclude, []string{""}) {
				spec.Exclude = []string{}
			}
			for i, dir := range spec.FollowSymlinks {
				if dir == "" {
					return command.Usagef(s.Cmd, "--follow-symlinks: give the directory below which the symbolic links lead")
				}
				if spec.FollowSymlinks[i], err = filepath.Abs(dir); err != nil {
					return err
				}
			}
			return linkOrigin(ctx, s, bucket, spec, noWait)
		}),
	}

	f := cmd.Flags()
	f.StringArrayVar(&spec.Exclude, "exclude", nil, "leave out files and directories that match this pattern, such as '*.tmp' or 'old/2019'; repeatable")
	f.BoolVar(&spec.NoDefaultExcludes, "no-default-excludes", false, "also show what a NAS, Windows and macOS put among the files, such as @eaDir and Thumbs.db")
	f.StringArrayVar(&spec.FollowSymlinks, "follow-symlinks", nil, "follow the symbolic links that lead below this `directory`, as those of git-annex or DVC; repeatable")
	f.BoolVar(&spec.Shared, "shared", false, "the other nodes mount the directory at the same path, and read it themselves")
	f.StringVar((*string)(&spec.Node), "node", "", "the node that has the directory (default: that of the agent)")
	f.BoolVar(&noWait, "no-wait", false, "return while the first scan runs; a job can begin at once")
	return cmd
}

// originOf makes a path absolute. NAME:PREFIX stays as it is, unless such a directory exists.
func originOf(arg string) (string, error) {
	name, _, hasColon := strings.Cut(arg, ":")
	if _, err := os.Stat(arg); arg == "" || (err != nil && hasColon && !strings.Contains(name, "/")) {
		return arg, nil
	}
	return filepath.Abs(arg)
}

func linkOrigin(ctx context.Context, s *command.Session, bucket wire.FrameDBID, spec wire.LinkSpec, noWait bool) error {
	before, _ := s.Client.PersistentInstances(ctx) // only for a warning
	created, err := s.Client.CreateLink(ctx, bucket, spec, 0)
	if err != nil {
		return err
	}
	warnOfDroppedPatterns(s, bucket, before, created.Links)

	for _, link := range created.Links {
		row, err := s.Client.PersistentInstance(ctx, link.Bucket)
		if err == nil && row.Status.Phase == wire.PhaseCreating {
			_, err = command.Await(ctx, s.Client, wire.TablePersistent, row, command.StorageState, newBucketWait, func(*wire.PersistentInstance) {})
		}
		if err != nil {
			return err
		}
	}
	if b := created.NewBucket; b != nil {
		s.Note("created the bucket %s on %s", b.ID, b.Bodies.Node)
		WarnOfFolders(ctx, s, []wire.FrameDBID{b.ID}, true)
	}

	if noWait {
		return s.Print(created.Links, func() { fmt.Fprintln(s.Out, command.Printable(nameOfLink(created.Links[0]))+" is being scanned") })
	}

	var scanned []wire.LinkStatus
	defer func() { warnOfSameFiles(s, scanned) }()

	return scanLinks(ctx, s, bucket, wire.ScanLinks{Folder: created.Links[0].Folder, IfNew: true}, func(link wire.LinkStatus) string {
		scanned = append(scanned, link)
		pronoun := "them"
		if link.Scan.Files == 1 {
			pronoun = "it"
		}

		return fmt.Sprintf("%s shows %s of %s. FrameDB only reads %s, and does not back %[4]s up",
			nameOfLink(link), command.CountOf(link.Scan.Files, "file"), cmp.Or(string(link.Node), link.Origin), pronoun)
	})
}

// warnOfSameFiles says so if all members of a set show as many files and bytes, as they do for one NAS.
func warnOfSameFiles(s *command.Session, links []wire.LinkStatus) {
	if len(links) < 2 || links[0].Scan.Files == 0 {
		return
	}

	first := links[0]
	differs := func(link wire.LinkStatus) bool {
		return link.Scan.Files != first.Scan.Files || link.Scan.Bytes != first.Scan.Bytes
	}
	if slices.ContainsFunc(links, differs) {
		return
	}

	spec := first.LinkSpec
	spec.Node, spec.Shared = "", true
	s.Note("warning: all %d servers seem to show the same files, and a job on the set would process each %[1]d times. "+
		"If the directory is on a NAS, unlink it, and link it to a single bucket: %s", len(links), command.Printable(findings.LinkCommand("BUCKET", spec)))
}

// warnOfDroppedPatterns says so if new links show files that those in their place have excluded.
func warnOfDroppedPatterns(s *command.Session, name wire.FrameDBID, before []wire.PersistentInstance, links []wire.LinkStatus) {
	spec := links[0].LinkSpec
	if links[0].OfSet {
		spec.Node = ""
	}

	var former []string
	for _, p := range before {
		isLinked := slices.ContainsFunc(links, func(link wire.LinkStatus) bool { return link.Bucket == p.ID })
		for _, link := range p.Links {
			if isLinked && link.Folder == spec.Folder {
				former = append(former, link.Exclude...)
			}
		}
	}

	slices.Sort(former)
	dropped := slices.DeleteFunc(slices.Compact(former), func(pattern string) bool { return slices.Contains(spec.Exclude, pattern) })
	if len(dropped) == 0 {
		return
	}

	spec.Exclude = slices.Concat(spec.Exclude, dropped)
	s.Note("warning: the link no longer excludes %s. To exclude that again, run %s",
		command.Printable(shell.Join(dropped...)), command.Printable(findings.LinkCommand(name, spec)))
}

func bucketScan(a *command.App) *cobra.Command {
	var scan wire.ScanLinks

	cmd := &cobra.Command{
		Use:   "scan BUCKET[/FOLDER/]",
		Short: "Find the new, changed and deleted files of links",
		Long: `Bring the listings of the links in a folder up to date. A job does this itself for
its folder, and a read always gets the file as it is now.

An origin that looks like a missing mount is unavailable, and its listing stays.
If its files are really gone, give --force. That also accepts a directory that has been
replaced, which linking it again does not.

No timer starts a scan. A scan leaves out a file that keeps changing for 2s.`,
		Example:           "  framedb bucket scan corpus/photos/\n  framedb bucket scan corpus/photos/2026/",
		ValidArgsFunction: a.CompleteFrom(1, linkNames, nil),
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			bucket, folder := command.SplitFolder(args[0])
			scan.Folder = folder

			return scanLinks(ctx, s, bucket, scan, func(link wire.LinkStatus) string {
				r := link.Scan
				return fmt.Sprintf("%s/%s has %s, %s: %s new, %s changed, %s gone", link.Bucket, max(link.Folder, folder),
					command.CountOf(r.Files, "file"), command.FormatBytes(r.Bytes), command.Grouped(r.Added), command.Grouped(r.Changed), command.Grouped(r.Gone))
			})
		}),
	}

	cmd.Flags().BoolVar(&scan.Force, "force", false, "accept an origin that has none of its previous files")
	return cmd
}

// scanLinks prints a summary of each link that was scanned, and what it leaves out.
func scanLinks(ctx context.Context, s *command.Session, bucket wire.FrameDBID, scan wire.ScanLinks, summary func(wire.LinkStatus) string) error {
	bar := s.Progress("scanning")
	links, err := s.Client.ScanLinks(ctx, bucket, scan, func(p wire.BackupProgress) { bar.SetBytes(p.Bytes, -1, command.CountOf(p.Objects, "file")) })
	bar.Finish()
	if links == nil {
		return err
	}

	return errors.Join(err, s.Print(links, func() {
		for _, link := range links {
			if link.State == wire.LinkUnavailable {
				continue
			}

			var set wire.FrameDBID
			if link.Bucket != bucket {
				set = bucket
			}

			fmt.Fprintln(s.Out, command.Printable(summary(link)))
			for _, left := range link.Scan.LeftOut {
				fmt.Fprintln(s.Out, command.Printable(s.Advice(describeLeftOut(&link, set, left))))
			}
		}
	}))
}

func describeLeftOut(link *wire.LinkStatus, set wire.FrameDBID, left wire.LeftOut) string {
	const shown = 3

	examples := strings.Join(left.Examples[:min(len(left.Examples), shown)], ", ")
	if left.Count > shown {
		examples += ", …"
	}

	text := fmt.Sprintf("  left out %s (%s): %s", command.Grouped(left.Count), left.Reason.Describe(), examples)
	if left.Reason.IsFault() {
		text += ". A job on this folder fails for that: fix it, or leave it out with " + findings.ExcludeCommand(link, set)
	}
	if left.Reason == wire.LeftOutSymlink && len(link.FollowSymlinks) == 0 {
		text += ". --follow-symlinks DIR follows those that lead below DIR"
	}
	return text
}

func bucketUnlink(a *command.App) *cobra.Command {
	return &cobra.Command{
		Use:               "unlink BUCKET/FOLDER/",
		Short:             "Remove a link; its files and the results of its jobs stay",
		Long:              "Remove a link. Its files stay as they are. The results of its jobs stay too, and count\nagain when the same files are linked to the same folder. A running job ends with an error.",
		Example:           "  framedb bucket unlink corpus/photos/",
		ValidArgsFunction: a.CompleteFrom(1, linkNames, nil),
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			bucket, folder := command.SplitFolder(args[0])
			removed, err := s.Client.RemoveLink(ctx, bucket, folder)

			return s.Result(removed, err, func() {
				for _, link := range removed {
					fmt.Fprintln(s.Out, command.Printable(fmt.Sprintf("unlinked %s; %s is unchanged", nameOfLink(link), link.Origin)))
				}
			})
		}),
	}
}

func nameOfLink(link wire.LinkStatus) string { return string(link.Bucket) + "/" + link.Folder }

// linkTable follows the table of buckets, if they have links.
func linkTable(s *command.Session, buckets []wire.Bucket) {
	var all []wire.LinkStatus
	for i := range buckets {
		all = append(all, buckets[i].Links...)
	}
	if len(all) == 0 {
		return
	}

	fmt.Fprintln(s.Out)
	t := command.NewTable(s.Out, "LINK", "ORIGIN", "NODE", "FILES", "BYTES", "LAST SCAN", "STATE")
	for _, link := range all {
		var files, bytes, ended string
		if scan := link.Scan; scan != nil {
			files, bytes, ended = command.Grouped(scan.Files), command.FormatBytes(scan.Bytes), scan.Ended.Local().Format(time.DateTime)
		}

		node := string(link.Node)
		if link.Shared {
			node += ", shared"
		}
		t.Row(nameOfLink(link), link.Origin, node, files, bytes, ended, command.JoinSet(": ", string(link.State), s.Advice(link.Reason)))
	}
	t.Flush()

	for _, link := range all {
		if len(link.Exclude) > 0 {
			fmt.Fprintln(s.Out, command.Printable(nameOfLink(link)+" excludes "+shell.Join(link.Exclude...)))
		}
		if len(link.FollowSymlinks) > 0 {
			fmt.Fprintln(s.Out, command.Printable(nameOfLink(link)+" follows symbolic links below "+shell.Join(link.FollowSymlinks...)))
		}
	}
}
