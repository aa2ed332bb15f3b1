package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/objectdir"
	"github.com/framedb/framedb/internal/transfer/objectstream"
)

// objectRemoval holds the flags of object rm.
type objectRemoval struct {
	recursive bool
	parallel  int
	replicas  int
}

func objectRemove(a *command.App) *cobra.Command {
	var flags objectRemoval
	cmd := &cobra.Command{
		Use:               "rm BUCKET/KEY...",
		Aliases:           []string{"remove"},
		Short:             "Delete objects",
		Long:              "Delete objects. With -r a KEY that ends with a slash, or is empty, deletes all\nobjects below it. Only -r asks for confirmation." + command.ConfirmHelp,
		Example:           "  framedb object rm corpus/crops/7.png\n  framedb object rm -r corpus/crops/",
		ValidArgsFunction: completeObjects(a, -1, nil),
		RunE: runOnObjects(a, allArguments, func(ctx context.Context, s *command.Session, args []string) error {
			if err := cmp.Or(checkParallel(s, flags.parallel), parseReplicas(s, &flags.replicas)); err != nil {
				return err
			}
			return removeObjects(ctx, s, args, flags)
		}),
	}
	cmd.Flags().BoolVarP(&flags.recursive, "recursive", "r", false, "all objects below a key that ends with a slash")
	addFramesFlag(cmd)
	addParallelFlag(cmd, &flags.parallel)
	addReplicasFlag(cmd, &flags.replicas)
	return cmd
}

// deletion is an object that is to be deleted.
type deletion struct {
	store  command.ObjectStore
	key    objects.Key
	listed bool // found by a listing, so it may be gone already
}

func removeObjects(ctx context.Context, s *command.Session, args []string, flags objectRemoval) error {
	var all []deletion
	stores := map[wire.FrameDBID]command.ObjectStore{}
	for _, arg := range args {
		n, err := objectdir.Parse(arg)
		if err == nil && !n.IsDirectory() {
			err = objects.Key(n.Key).Validate()
		}
		if err == nil && n.IsDirectory() && !flags.recursive {
			err = fmt.Errorf("%s is a prefix: give -r to delete its objects", n)
		}
		if err != nil {
			return command.Usage(s.Cmd, err)
		}
		at, open := stores[n.ID]
		if !open {
			if at, err = s.OpenObjects(ctx, n.ID); err != nil {
				return err
			}
			stores[n.ID] = at
		}
		if !n.IsDirectory() {
			all = append(all, deletion{at, objects.Key(n.Key), false})
			continue
		}
		list, err := listNamed(ctx, s, at, n.Key)
		if err != nil {
			return err
		}
		for _, o := range list {
			if o.Linked {
				return wire.Errorf(wire.CodeForbidden, "nothing was deleted: %q is a linked file, which FrameDB only reads: "+
					"give a folder without links, or first remove the link with framedb bucket unlink", string(n.ID)+"/"+string(o.Key))
			}
			all = append(all, deletion{at, o.Key, true})
		}
	}
	for _, at := range stores {
		if err := checkWriter(ctx, s, at, len(all)); err != nil {
			return err
		}
	}
	if flags.recursive && len(all) > 0 {
		if err := s.Confirm(ctx, fmt.Sprintf("Delete %s?", command.Plural(len(all), "object"))); err != nil {
			return err
		}
	}
	return deleteAll(ctx, s, all, flags)
}

func deleteAll(ctx context.Context, s *command.Session, all []deletion, flags objectRemoval) error {
	t := newTransfer(s, "deleting", "deleted", len(all), -1)

	// A cluster deletes its objects one by one anyway.
	batches := batchesOf(all, func(first, next deletion) bool {
		return next.store.ID == first.store.ID && !first.store.IsCluster && flags.replicas == 0
	})
	eachBatch(ctx, t, flags.parallel, batches, func(ctx context.Context, batch []deletion) {
		for i, err := range deleteBatch(ctx, batch, flags.replicas) {
			v := batch[i]
			name := string(v.store.ID) + "/" + string(v.key)

			switch isMissing := objectstream.IsMissing(err); {
			case isMissing && v.listed:
				err = nil
			case isMissing && flags.recursive:
				err = fmt.Errorf("%w; if it is a folder, end it with a slash, as in %q", err, name+"/")
			}
			t.end(TransferResult{Object: name}, err)
		}
	})
	return t.finish(ctx)
}

// deleteBatch returns the result of each deletion. They are in one store.
func deleteBatch(ctx context.Context, batch []deletion, replicas int) []error {
	store := batch[0].store
	if len(batch) == 1 {
		return []error{store.DeleteWith(ctx, batch[0].key, objects.DeleteOptions{Replicas: replicas})}
	}

	keys := make([]objects.Key, len(batch))
	for i, v := range batch {
		keys[i] = v.key
	}
	results, _ := store.DeleteMany(ctx, keys)
	return results
}

func objectCopy(a *command.App) *cobra.Command {
	var ifAbsent bool
	var parallel int
	cmd := &cobra.Command{
		Use:   "cp FROM TO",
		Short: "Copy objects between instances, or from and to local files",
		Long: `Copy an object, or with a key that ends with a slash all objects below it, within
an instance or to any other. Metadata and what is left of the time to live are
copied, too. In a directory, an object that already exists with the same bytes is
skipped, so an interrupted copy can be repeated. One with other bytes is replaced
and counted, unless --if-absent is given. A linked file becomes an ordinary object.
It has no checksum to compare, so it is never skipped.

FROM and TO are BUCKET/KEY. One of them may be a local path that begins with . or /.
The command then works like object put or object get, which have more flags.`,
		Example: "  framedb object cp corpus/crops/7.png corpus/best.png\n  framedb object cp corpus/ archive/2026/\n" +
			"  framedb object cp ./clip.mp4 archive/clips/",
		ValidArgsFunction: completeObjectsOrPaths(a),
		RunE: runOnObjects(a, allArguments, func(ctx context.Context, s *command.Session, args []string) error {
			if err := checkParallel(s, parallel); err != nil {
				return err
			}

			from, to := args[0], args[1]
			switch {
			case isLocalPath(from) && isLocalPath(to):
				return command.Usagef(s.Cmd, "both arguments are local paths: give BUCKET/KEY for FROM or TO")
			case isLocalPath(from):
				return putObjects(ctx, s, to, from, objectPut{ifAbsent: ifAbsent, parallel: parallel})
			case isLocalPath(to) && ifAbsent:
				return command.Usagef(s.Cmd, "--if-absent does not protect local files: omit it")
			case isLocalPath(to):
				return getObjects(ctx, s, args, parallel)
			}
			return copyObjects(ctx, s, from, to, objects.Condition{IfAbsent: ifAbsent}, parallel)
		}),
	}
	cmd.Flags().BoolVar(&ifAbsent, "if-absent", false, "fail if the object exists")
	addFramesFlag(cmd)
	addParallelFlag(cmd, &parallel)
	return cmd
}

// isLocalPath is false for every BUCKET/KEY, because an ID begins with a letter or a digit.
func isLocalPath(arg string) bool { return strings.HasPrefix(arg, ".") || strings.HasPrefix(arg, "/") }

func completeObjectsOrPaths(a *command.App) command.Completion {
	return func(cmd *cobra.Command, args []string, prefix string) ([]cobra.Completion, cobra.ShellCompDirective) {
		if isLocalPath(prefix) {
			return command.CompleteFiles(cmd, args, prefix)
		}
		return completeObjects(a, 2, nil)(cmd, args, prefix)
	}
}

// parseCopyArgument reminds the user of the rule for local paths.
func parseCopyArgument(arg string) (objectdir.Name, error) {
	name, err := objectdir.Parse(arg)
	if err != nil {
		return name, fmt.Errorf("%w; begin a local path with ./ or /", err)
	}
	return name, nil
}

// parseCopy returns both names of a copy. The destination of a single object gets its whole key.
func parseCopy(s *command.Session, from, to string) (src, dst objectdir.Name, err error) {
	src, srcErr := parseCopyArgument(from)
	dst, dstErr := parseCopyArgument(to)
	if err := cmp.Or(srcErr, dstErr); err != nil {
		return src, dst, command.Usage(s.Cmd, err)
	}

	switch {
	case src.IsDirectory() && !dst.IsDirectory():
		return src, dst, command.Usagef(s.Cmd, "%s stands for many objects: end %s with a slash", src, dst)
	case src.IsDirectory():
		return src, dst, nil
	case dst.IsDirectory():
		dst.Key += src.Base()
	}
	return src, dst, command.Usage(s.Cmd, cmp.Or(objects.Key(src.Key).Validate(), objects.Key(dst.Key).Validate()))
}

// listNamed returns all objects below a prefix. Only the whole instance may be empty, because a prefix may be mistyped.
func listNamed(ctx context.Context, s *command.Session, at command.ObjectStore, prefix string) ([]objects.Info, error) {
	list, _, err := listBelow(ctx, s, at, prefix, -1)
	if err == nil && len(list) == 0 && prefix != "" {
		return nil, errNothingBelow(prefix)
	}
	return list, err
}

func errNothingBelow(prefix string) error {
	return wire.Errorf(wire.CodeNotFound, "there is no object whose key begins with %q", prefix)
}

// listToCopy returns the objects that src names.
func listToCopy(ctx context.Context, s *command.Session, in command.ObjectStore, src, dst objectdir.Name) ([]objects.Info, error) {
	if !src.IsDirectory() {
		info, err := in.Stat(ctx, objects.Key(src.Key))
		return []objects.Info{info}, err
	}

	list, err := listNamed(ctx, s, in, src.Key)
	// The top of an instance has no object that stands for it.
	return slices.DeleteFunc(list, func(o objects.Info) bool { return dst.Key == "" && string(o.Key) == src.Key && objectdir.IsFolder(o) }), err
}

func copyObjects(ctx context.Context, s *command.Session, from, to string, cond objects.Condition, parallel int) error {
	src, dst, err := parseCopy(s, from, to)
	if err != nil {
		return err
	}
	if src.IsDirectory() && src.ID == dst.ID && strings.HasPrefix(dst.Key, src.Key) {
		return command.Usagef(s.Cmd, "%s is below %s: copy to somewhere else", dst, src)
	}
	in, err := s.OpenObjects(ctx, src.ID)
	if _, notAFile := os.Stat(from); errors.Is(err, wire.ErrNotFound) && notAFile == nil {
		return fmt.Errorf("%w\nTo copy the local file, give %q", err, "./"+from)
	}
	if err != nil {
		return err
	}
	out, err := s.OpenObjects(ctx, dst.ID)
	if err != nil {
		return err
	}
	var stored map[objects.Key]objects.Info
	list, err := listToCopy(ctx, s, in, src, dst)
	if err == nil {
		err = checkWriter(ctx, s, out, len(list))
	}
	if err == nil && src.IsDirectory() {
		stored, err = storedCopies(ctx, out, list, src, dst)
	}
	if err != nil {
		return err
	}

	var rules wire.ExpiryRules
	if len(stored) > 0 && !cond.IfAbsent {
		if rules, err = rulesOf(ctx, s, out); err != nil {
			return err
		}
	}

	t := newTransfer(s, "copying", "copied", len(list), totalSize(list))
	t.noteStored(dst.ID, stored)
	eachObject(ctx, t, parallel, list, func(ctx context.Context, o objects.Info) {
		key := keyAfterCopy(o.Key, src, dst)
		m := TransferResult{Object: string(dst.ID) + "/" + string(key), From: string(src.ID) + "/" + string(o.Key)}
		_, ages := rules.Covering(string(key))
		if existing := stored[key]; !ages && objectdir.HasSum(o) && !existing.Damaged && existing.Sum == o.Sum && existing.Size == o.Size {
			m.Size, m.Sum, m.Skipped = &o.Size, &o.Sum, true
			t.count(o.Size)
			t.end(m, nil)
			return
		}
		info, err := copyObject(ctx, out, key, in, o.Key, cond, t)
		m.Size, m.Sum = &info.Size, &info.Sum
		t.end(m, err)
	})
	return t.finish(ctx)
}

func totalSize(list []objects.Info) (total int64) {
	for _, o := range list {
		total += o.Size
	}
	return total
}

// completeObjects completes the first n arguments with object names; see CompleteFrom. The shell
// adds no space, because the key may continue.
func completeObjects(a *command.App, n int, next command.Completion) command.Completion {
	return func(cmd *cobra.Command, args []string, prefix string) ([]cobra.Completion, cobra.ShellCompDirective) {
		names, directive := a.CompleteFrom(n, objectNames, next)(cmd, args, prefix)
		if len(names) > 0 {
			directive |= cobra.ShellCompDirectiveNoSpace
		}
		return names, directive
	}
}

// objectNames returns FrameDB IDs or, after a slash, the keys of that instance up to the
// next slash. It goes through the agent, which needs no password.
func objectNames(ctx context.Context, c *client.Client, toComplete string) ([]string, error) {
	s := &command.Session{Client: c}
	defer s.Close()
	n, err := objectdir.Parse(toComplete)
	if !strings.Contains(toComplete, "/") {
		ids, err := command.InstanceNames(ctx, c, "")
		return command.NamesOf(ids, func(id string) string { return id + "/" }), err
	}
	if err != nil {
		return nil, err
	}
	page, err := objects.New(s.RestObjects(n.ID)).List(ctx, objects.ListOptions{Prefix: n.Key, Limit: command.CompletionMax})
	var names []string
	seen := map[string]bool{}
	for _, o := range page.Objects {
		name := string(o.Key)
		if i := strings.IndexByte(name[len(n.Key):], '/'); i >= 0 {
			name = name[:len(n.Key)+i+1]
		}
		if !seen[name] {
			seen[name] = true
			names = append(names, string(n.ID)+"/"+name)
		}
	}
	return names, err
}

// copyObject copies one object. If both stores go through the agent, the agent copies it.
func copyObject(ctx context.Context, dst command.ObjectStore, to objects.Key, src command.ObjectStore, from objects.Key, cond objects.Condition, t *transfer) (objects.Info, error) {
	var counted int64
	count := func(n int64) {
		counted += n
		t.count(n)
	}

	var info objects.Info
	var err error
	if dst.REST != nil && src.REST != nil {
		info, err = dst.REST.CopyWithProgress(ctx, to, src.ID, from, cond, count)
	} else {
		info, err = objects.Copy(ctx, dst.Store, to, src.Store, from, objects.CopyOptions{Condition: cond, Progress: func(n int) { count(int64(n)) }})
	}
	t.count(info.Size - counted) // a failed copy counts as 0 bytes
	return info, err
}
