package storage

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/destination"
	"github.com/framedb/framedb/internal/lib/objectdir"
)

func objectGet(a *command.App) *cobra.Command {
	var parallel int
	cmd := &cobra.Command{
		Use:   "get BUCKET/KEY [FILE]",
		Short: "Read an object, or all below a key, into files or stdout",
		Long: `Read an object into a file, or to stdout (-, or no FILE). With a KEY that ends
with a slash all objects below it go into the directory FILE (default: this one).
An empty object whose key ends with a slash becomes a directory.

Files that already have the same bytes are skipped. An incomplete file is named
<FILE>.<checksum>.part, and repeating the command resumes it. It is renamed after
its checksum is verified. Small objects of a directory arrive together, in tars
from the agent.

A linked file has no checksum. Its copy gets its modification time, and is
skipped while it has the same size and time.

FILE may be a symbolic link, a device or a pipe. Below a directory, a symlink in the
place of an object's file is replaced, and a device or a pipe is an error. A get into
a pipe or a device cannot resume, and may fail after some bytes, so check the exit code.

In a directory, the command names a damaged object, reads the others, and then fails.`,
		Example: "  framedb object get corpus/crops/7.png crop.png\n  framedb object get corpus/crops/ ./crops\n" +
			"  framedb object get corpus/data.tar - | tar x",
		ValidArgsFunction: completeObjects(a, 1, command.CompleteFiles),
		RunE: runOnObjects(a, 1, func(ctx context.Context, s *command.Session, args []string) error {
			return getObjects(ctx, s, args, parallel)
		}),
	}
	addFramesFlag(cmd)
	addParallelFlag(cmd, &parallel)
	return cmd
}

// getObjects takes the arguments of object get.
func getObjects(ctx context.Context, s *command.Session, args []string, parallel int) error {
	from, err := objectdir.Parse(args[0])
	if err != nil {
		return command.Usage(s.Cmd, err)
	}
	if err := checkParallel(s, parallel); err != nil {
		return err
	}

	if from.IsDirectory() {
		return getDirectory(ctx, s, from, command.Argument(args, 1, "."), parallel)
	}
	return getObject(ctx, s, args[0], command.Argument(args, 1, "-"))
}

func getObject(ctx context.Context, s *command.Session, arg, file string) error {
	from, err := oneObject(s, arg)
	if err != nil {
		return err
	}
	switch {
	case file == "-" && s.Cmd.Flags().Changed("output"):
		return command.Usagef(s.Cmd, "--output does not apply to object data: give a FILE, or omit --output")
	case file == "-" && s.Terminal(s.Out):
		return command.Usagef(s.Cmd, "an object is not written to a terminal: give a FILE, or print text with framedb object cat")
	}
	at, err := s.OpenObjects(ctx, from.ID)
	if err != nil {
		return err
	}
	if file == "-" {
		return getToStdout(ctx, s, at, objects.Key(from.Key))
	}

	info, err := at.Stat(ctx, objects.Key(from.Key))
	if err != nil {
		return err
	}

	if strings.HasSuffix(file, "/") {
		if err := destination.MakeDir(filepath.Clean(file), 0o755); err != nil {
			return err
		}
	}
	if st, err := os.Stat(file); err == nil && st.IsDir() {
		file = filepath.Join(file, from.Base())
	}
	to, err := s.FindDestination(file)
	if err != nil {
		return err
	}

	t := newTransfer(s, "reading", "read", 1, info.Size)
	var m TransferResult
	if to.IsStream() {
		m, err = streamObject(ctx, at, info.Key, to, t)
	} else {
		m, err = download(ctx, at, info, to.Path, t)
	}
	m.File = file
	t.end(m, err)
	return t.finish(ctx)
}

// streamObject writes a whole object to a device or a pipe, which has nothing to compare or to resume.
func streamObject(
	ctx context.Context, at command.ObjectStore, key objects.Key, to destination.Destination, t *transfer,
) (TransferResult, error) {
	m := TransferResult{Object: string(at.ID) + "/" + string(key)}
	r, err := at.Get(ctx, key, objects.GetOptions{})
	if err != nil {
		return m, err
	}
	defer r.Close()

	info := r.Info()
	m.Size, m.Sum = &info.Size, checksumOf(info)
	return m, to.Copy(ctx, io.TeeReader(r, t), 0o644)
}

func getToStdout(ctx context.Context, s *command.Session, at command.ObjectStore, key objects.Key) error {
	r, err := at.Get(ctx, key, objects.GetOptions{})
	if err != nil {
		return err
	}
	defer r.Close()
	t := newTransfer(s, "reading", "read", 1, r.Info().Size)
	defer t.bar.Finish()
	_, err = r.WriteTo(io.MultiWriter(s.Out, t))
	return err
}

func getDirectory(ctx context.Context, s *command.Session, from objectdir.Name, dir string, parallel int) error {
	if dir == "-" {
		return command.Usagef(s.Cmd, "%s stands for many objects, which cannot be written to stdout: give a directory", from)
	}
	if st, err := os.Stat(dir); err == nil && !st.IsDir() {
		return command.Usagef(s.Cmd, "%s stands for many objects, and %s is not a directory: did you mean %s%s?", from, dir, from, filepath.Base(dir))
	}
	at, err := s.OpenObjects(ctx, from.ID)
	if err != nil {
		return err
	}
	list, _, err := listBelow(ctx, s, at, from.Key, -1)
	if err != nil {
		return err
	}
	if len(list) == 0 {
		return errNothingBelow(from.Key)
	}
	if err := destination.MakeDir(filepath.Clean(dir), 0o755); err != nil {
		return err
	}
	list = slices.DeleteFunc(list, func(o objects.Info) bool { return objectdir.IsFolder(o) && makeFolder(o.Key, from.Key, dir) == nil })
	t := newTransfer(s, "reading", "read", len(list), totalSize(list))
	t.noteFiles(from, dir, list)
	list = getSmallObjects(ctx, s, from, dir, list, parallel, t)
	eachObject(ctx, t, parallel, list, func(ctx context.Context, info objects.Info) {
		m, err := getBelow(ctx, at, info, from.Key, dir, t)
		if errors.Is(err, wire.ErrNotFound) && wire.AsError(err).Field != "framedb_id" {
			return // it was deleted after the listing
		}
		t.end(m, err)
	})
	return t.finish(ctx)
}

// noteFiles notes the listed objects for which dir has a file.
func (t *transfer) noteFiles(from objectdir.Name, dir string, list []objects.Info) {
	for _, o := range list {
		path, err := pathBelow(o.Key, from.Key, dir)
		if err != nil {
			continue
		}
		if _, err := os.Lstat(path); err == nil {
			t.taken[string(from.ID)+"/"+string(o.Key)] = true
		}
	}
}

// pathBelow returns the path of an object of a directory. It validates the key, because
// other programs can store any name.
func pathBelow(key objects.Key, prefix, dir string) (string, error) {
	if err := key.Validate(); err != nil {
		return "", err
	}
	rel := filepath.FromSlash(strings.TrimLeft(strings.TrimPrefix(string(key), prefix), "/"))
	if rel != "" && !filepath.IsLocal(rel) {
		return "", notAFile(key)
	}
	return filepath.Join(dir, rel), nil
}

func makeFolder(key objects.Key, prefix, dir string) error {
	path, err := pathBelow(key, prefix, dir)
	if err != nil {
		return err
	}
	return os.MkdirAll(path, 0o755)
}

// getBelow downloads one object of a directory. It relies on the listing unless that turns
// out to be stale.
func getBelow(ctx context.Context, at command.ObjectStore, info objects.Info, prefix, dir string, t *transfer) (TransferResult, error) {
	m := TransferResult{Object: string(at.ID) + "/" + string(info.Key)}
	file, err := pathBelow(info.Key, prefix, dir)
	switch {
	case err != nil:
		return m, err
	case objectdir.IsFolder(info):
		return m, makeFolder(info.Key, prefix, dir)
	case strings.HasSuffix(string(info.Key), "/"):
		return m, notAFile(info.Key)
	}
	if err := destination.CheckEntry(file); err != nil {
		return m, err
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return m, err
	}
	if objectdir.HasSum(info) && info.Size > 0 { // the download of an empty object asks nobody
		return download(ctx, at, info, file, t)
	}
	if info, err = at.Stat(ctx, info.Key); err != nil {
		return m, err
	}
	return download(ctx, at, info, file, t)
}

// maxRestarts bounds how often a download begins anew because its object is replaced.
const maxRestarts = 8

// download replaces a regular file or a link by one version of the object, resuming a partial download.
func download(ctx context.Context, at command.ObjectStore, info objects.Info, file string, t *transfer) (TransferResult, error) {
	m := TransferResult{Object: string(at.ID) + "/" + string(info.Key), File: file, Size: &info.Size, Sum: checksumOf(info)}
	if same, err := isObject(file, info, t); same || err != nil {
		t.count(info.Size)
		m.Skipped = true
		return m, err
	}

	err := fetch(ctx, at, info, PartOf(file, info.Sum), t)
	for n := 0; isReplaced(err) && n < maxRestarts; n++ {
		discardPart(PartOf(file, info.Sum), t)
		info, err = fetchPresent(ctx, at, info, file, t)
	}

	part := PartOf(file, info.Sum)
	if isReplaced(err) || errors.Is(err, wire.ErrCorrupt) || errors.Is(err, wire.ErrNotFound) {
		discardPart(part, t) // it cannot be resumed
	}
	if err != nil {
		return m, err
	}

	m.Sum = checksumOf(info)
	return m, completePart(part, file, info)
}

// isReplaced reports whether the version that a read has asked for, or begun with, is gone.
func isReplaced(err error) bool {
	return errors.Is(err, wire.ErrPrecondition) || (errors.Is(err, wire.ErrConflict) && wire.AsError(err).Field != "framedb_id")
}

func discardPart(part string, t *transfer) {
	if st, err := os.Stat(part); err == nil && os.Remove(part) == nil {
		t.count(-st.Size())
	}
}

// fetchPresent writes whichever version the object has now to its partial download, and returns that
// version. It sets no condition, which a frequent writer would break each time.
func fetchPresent(ctx context.Context, at command.ObjectStore, former objects.Info, file string, t *transfer) (objects.Info, error) {
	r, err := at.Get(ctx, former.Key, objects.GetOptions{})
	if err != nil {
		return former, err
	}
	defer r.Close()

	info := r.Info()
	f, err := os.OpenFile(PartOf(file, info.Sum), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return info, err
	}

	_, err = r.WriteTo(io.MultiWriter(f, t))
	return info, cmp.Or(err, f.Close())
}

// completePart gives a download its name. The copy of a linked file also gets its time, for isObject.
func completePart(part, file string, info objects.Info) error {
	if info.Linked {
		os.Chtimes(part, time.Time{}, info.Modified) // a file system that refuses this only prevents a skip
	}
	return os.Rename(part, file)
}

// checksumOf returns nil for a linked file, which has only a stamp.
func checksumOf(info objects.Info) *objects.Sum {
	if info.Linked {
		return nil
	}
	return &info.Sum
}

// isObject reports whether the file has the object's bytes, or the size and the time of a linked file.
func isObject(file string, info objects.Info, t *transfer) (bool, error) {
	f, err := os.Open(file)
	if errors.Is(err, os.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer f.Close()
	st, err := f.Stat()
	if err != nil || !st.Mode().IsRegular() || st.Size() != info.Size {
		return false, err
	}
	if info.Linked {
		return st.ModTime().UnixMilli() == info.Modified.UnixMilli(), nil
	}

	return t.hasSum(f, info.Sum)
}

// MaxName is the longest file name on Linux, in bytes.
const MaxName = 255

// PartOf returns the name of the partial download. It includes the checksum, so that a
// download never resumes with the bytes of another object.
func PartOf(file string, sum objects.Sum) string {
	end := "." + sum.String() + partEnd
	dir, name := filepath.Split(file)
	return dir + name[:min(len(name), MaxName-len(end))] + end
}

// fetch appends the missing bytes to the partial download and verifies the checksum, if there is one.
func fetch(ctx context.Context, at command.ObjectStore, info objects.Info, part string, t *transfer) error {
	f, err := os.OpenFile(part, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	defer f.Close()
	sum := objects.NewSummer()
	existing, err := t.preview(sum, f)
	if err == nil && existing > info.Size {
		existing, sum = 0, objects.NewSummer()
		err = errors.Join(f.Truncate(0), seekStart(f))
	}
	if err != nil {
		return err
	}
	t.count(existing)
	if existing < info.Size {
		opts := objects.GetOptions{Range: &objects.Range{Offset: existing, Length: -1}, IfMatch: []objects.Sum{info.Sum}}
		if existing == 0 {
			opts.Range = nil
		}
		r, err := at.Get(ctx, info.Key, opts)
		if err != nil {
			return err
		}
		defer r.Close()
		if _, err := r.WriteTo(io.MultiWriter(f, sum, t)); err != nil {
			return err
		}
	}
	if !info.Linked && sum.Sum() != info.Sum {
		return wire.Errorf(wire.CodeCorrupt, "%s does not match the checksum of %q", part, info.Key)
	}
	return f.Close()
}

func seekStart(f *os.File) error {
	_, err := f.Seek(0, io.SeekStart)
	return err
}
