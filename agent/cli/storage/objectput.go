package storage

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"mime"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/objectdir"
	"github.com/framedb/framedb/internal/lib/shell"
)

// objectPut holds the flags of object put.
type objectPut struct {
	rules       wire.ExpiryRules // of the destination
	contentType string
	meta        map[string]string
	ttl         time.Duration
	ifAbsent    bool
	parallel    int
	replicas    int
}

func objectPutCommand(a *command.App) *cobra.Command {
	var o objectPut
	cmd := &cobra.Command{
		Use:   "put BUCKET/KEY [FILE]",
		Short: "Store a file, a directory or stdin",
		Long: `Store a file, stdin (-, or no FILE) or all files below a directory, whose paths are
appended to KEY. A file goes to a KEY that ends with a slash under its own name. An
object becomes visible only when it is complete.

In a directory, an object that already exists with the same bytes and metadata is
skipped, so a repeated put sends only what differs. Symlinks to files are followed.
Anything else that is not a file is left out, and the command then fails. The
content type is guessed from the name unless it is given. With --replicas 1 or more,
or with --ttl, nothing is skipped. Neither is an object with a TTL or an expiry rule.

The comparison trusts the listing's checksums. If a program has overwritten an object
directly in the database, transfer that object by its full key. After 10s without an
agent, the exit code is 5: repeat the command to transfer the rest.`,
		Example: "  framedb object put corpus/crops/7.png crop.png\n  framedb object put corpus/crops/ ./crops --ttl 24h\n" +
			"  tar c data | framedb object put corpus/data.tar -",
		ValidArgsFunction: completeObjects(a, 1, command.CompleteFiles),
		RunE: runOnObjects(a, 1, func(ctx context.Context, s *command.Session, args []string) error {
			return putObjects(ctx, s, args[0], command.Argument(args, 1, "-"), o)
		}),
	}
	f := cmd.Flags()
	f.StringVar(&o.contentType, "content-type", "", "such as image/png (default: from the file extension)")
	f.StringToStringVar(&o.meta, "meta", nil, "metadata as name=value; repeatable")
	f.DurationVar(&o.ttl, "ttl", 0, "time until the object expires, such as 24h (default: never)")
	f.BoolVar(&o.ifAbsent, "if-absent", false, "fail if the object exists")
	addParallelFlag(cmd, &o.parallel)
	addReplicasFlag(cmd, &o.replicas)
	return cmd
}

// source is a file that is to be stored.
type source struct {
	file string // "-" for stdin
	key  objects.Key
	size int64 // -1 when not known
	err  error // why the file is left out
}

// smallParallel is the default number of concurrent puts of small files. A database commits
// them together.
const smallParallel = 64

func (s source) isSmall() bool { return s.size >= 0 && s.size <= 64<<10 }

func putObjects(ctx context.Context, s *command.Session, object, file string, o objectPut) error {
	if areSwapped(object, file) {
		return command.Usagef(s.Cmd, "there is no file %q. The object comes first: did you mean %s?", file, shell.Join("framedb", "object", "put", file, object))
	}

	to, err := objectdir.Parse(object)
	if err != nil {
		return command.Usage(s.Cmd, err)
	}
	if err := cmp.Or(checkParallel(s, o.parallel), parseReplicas(s, &o.replicas)); err != nil {
		return err
	}
	sources, err := sourcesOf(s, to, file)
	if err != nil {
		return err
	}
	at, err := s.OpenObjects(ctx, to.ID)
	if err != nil {
		return err
	}
	if err := checkWriter(ctx, s, at, len(sources)); err != nil {
		return err
	}
	var stored map[objects.Key]objects.Info
	if isDirectory := len(sources) != 1 || sources[0].file != file; isDirectory {
		keys := make([]objects.Key, len(sources))
		for i, src := range sources {
			keys[i] = src.key
		}
		if stored, err = storedAmong(ctx, at, to.AsPrefix(), keys); err != nil {
			return err
		}
	}
	if len(stored) > 0 && !o.ifAbsent {
		if o.rules, err = rulesOf(ctx, s, at); err != nil {
			return err
		}
	}

	var total int64
	for _, src := range sources {
		if total += src.size; src.size < 0 {
			total = -1
			break
		}
	}
	t := newTransfer(s, "writing", "written", len(sources), total)
	t.noteStored(at.ID, stored)
	put := func(ctx context.Context, src source) { t.end(putObject(ctx, s, at, src, o, stored, t)) }
	if at.REST != nil && o.replicas == 0 { // a batch waits for the default replicas
		sources = putSmallFiles(ctx, s, at.ID, sources, o, stored, t)
	}
	if at.REST == nil && !s.Cmd.Flags().Changed("parallel") {
		each(ctx, smallParallel, slices.DeleteFunc(slices.Clone(sources), func(src source) bool { return !src.isSmall() }), put)
		sources = slices.DeleteFunc(sources, source.isSmall)
	}
	eachObject(ctx, t, o.parallel, sources, put)
	return t.finish(ctx)
}

// areSwapped reports whether the arguments of object put are in the order of cp.
func areSwapped(object, file string) bool {
	_, notAFile := os.Stat(file)
	_, notAnObject := objectdir.Parse(file)
	_, objectErr := os.Stat(object)
	return file != "-" && os.IsNotExist(notAFile) && notAnObject == nil && objectErr == nil
}

// sourcesOf expands the FILE argument into the files to store.
func sourcesOf(s *command.Session, to objectdir.Name, file string) ([]source, error) {
	if file == "-" {
		target, err := oneObject(s, to.String())
		return []source{{file: "-", key: objects.Key(target.Key), size: -1}}, err
	}
	st, err := os.Stat(file)
	if err != nil {
		return nil, command.Usage(s.Cmd, err)
	}
	if !st.IsDir() {
		size := st.Size()
		if to.IsDirectory() {
			to.Key += filepath.Base(file)
		}
		if !st.Mode().IsRegular() {
			size = -1 // a pipe
		}
		target, err := oneObject(s, to.String())
		return []source{{file: file, key: objects.Key(target.Key), size: size}}, err
	}
	return filesBelow(file, to.AsPrefix())
}

// filesBelow returns the files below dir, and what is left out.
func filesBelow(dir, prefix string) (all []source, err error) {
	root, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return nil, err
	}
	err = filepath.WalkDir(root, func(name string, d fs.DirEntry, err error) error {
		switch {
		case name == root:
			return err
		case err == nil && (d.IsDir() || isPart(d.Name())):
			return nil
		}
		src := source{file: name, err: err}
		if err == nil {
			src.size, src.err = regularSize(name)
		}
		rel, err := filepath.Rel(root, name)
		src.key = objects.Key(prefix + filepath.ToSlash(rel))
		all = append(all, src)
		return err
	})
	return all, err
}

// regularSize returns the size of a regular file, following links.
func regularSize(name string) (int64, error) {
	st, err := os.Stat(name)
	switch {
	case err != nil:
		return 0, err
	case st.IsDir():
		return 0, fmt.Errorf("%s is left out: it is a link to a directory; put that directory separately", name)
	case !st.Mode().IsRegular():
		return 0, fmt.Errorf("%s is left out: it is not a regular file", name)
	}
	return st.Size(), nil
}

// putObject stores one file, unless stored has an identical object.
func putObject(ctx context.Context, s *command.Session, at command.ObjectStore, src source, o objectPut, stored map[objects.Key]objects.Info, t *transfer) (TransferResult, error) {
	m := TransferResult{Object: string(at.ID) + "/" + string(src.key), File: src.file, Size: &src.size}
	if src.err != nil {
		return m, src.err
	}
	opts := o.options(src)
	var in io.Reader = s.Cmd.InOrStdin()
	if src.file != "-" {
		f, err := os.Open(src.file)
		if err != nil {
			return m, err
		}
		defer f.Close()
		in = f
		// The replicas may lack an object that the master lists.
		if info, listed := stored[src.key]; listed && o.replicas <= 0 && o.describes(info, src) {
			same, err := hasBytes(f, info, t)
			if same {
				t.count(src.size)
				m.Skipped = true
			}
			if same || err != nil {
				return m, err
			}
		}
	}
	if src.size >= 0 {
		opts.Size = &src.size
	}
	counted := &counter{r: in, t: t}
	info, err := at.Put(ctx, src.key, counted, opts)
	if err != nil {
		t.count(-counted.n)
		return m, err
	}
	m.Size, m.Sum = &info.Size, &info.Sum
	return m, nil
}

func (o objectPut) options(src source) objects.PutOptions {
	opts := objects.PutOptions{ContentType: o.contentType, User: o.meta, TTL: o.ttl, Condition: objects.Condition{IfAbsent: o.ifAbsent}}
	opts.Replicas = o.replicas
	if opts.ContentType == "" {
		opts.ContentType = typeByName(src)
	}
	return opts
}

func typeByName(src source) string {
	if t := mime.TypeByExtension(path.Ext(string(src.key))); t != "" {
		return t
	}
	return mime.TypeByExtension(filepath.Ext(src.file))
}

// describes reports whether a listed object has the size and the metadata that a put of src
// asks for. It ignores what the put would only guess, and what the S3 endpoint records.
func (o objectPut) describes(info objects.Info, src source) bool {
	if _, ages := o.rules.Covering(string(info.Key)); ages {
		return false
	}

	user := maps.Clone(info.User)
	maps.DeleteFunc(user, func(name, _ string) bool { return strings.HasPrefix(name, s3Metadata) })
	return objectdir.HasSum(info) && info.Size == src.size && o.ttl == 0 && info.Expires.IsZero() && maps.Equal(user, o.meta) &&
		(o.contentType == "" || o.contentType == info.ContentType)
}

// s3Metadata begins the names of the metadata that the S3 endpoint keeps with an object.
const s3Metadata = "framedb-s3-"

// hasBytes reports whether f has the checksum of an object, and rewinds f.
func hasBytes(f *os.File, info objects.Info, t *transfer) (bool, error) {
	same, err := t.hasSum(f, info.Sum)
	if err != nil {
		return false, err
	}
	return same, seekStart(f)
}

// counter adds the bytes that it reads to the progress of a transfer.
type counter struct {
	r io.Reader
	t *transfer
	n int64
}

func (c *counter) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	c.n += int64(n)
	c.t.count(int64(n))
	return n, err
}

// partEnd is the suffix of a partial download.
const partEnd = ".part"

// isPart reports whether name is a partial download of object get.
func isPart(name string) bool {
	name, ok := strings.CutSuffix(name, partEnd)
	if !ok || len(name) < 33 {
		return false
	}
	_, err := objects.ParseSum(name[len(name)-32:])
	return err == nil && name[len(name)-33] == '.'
}
