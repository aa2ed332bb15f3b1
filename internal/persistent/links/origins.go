package links

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/s3client"
	"github.com/framedb/framedb/internal/persistent/s3url"
)

// s3Tries limits the attempts of the S3 client. It is low, because the callers wait and repeat.
const s3Tries = 3

// OriginsConfig configures Origins.
type OriginsConfig struct {
	// Directories and S3 are the entries of the setting origins.
	Directories []string
	S3          []s3client.Target
	// Dev accepts the links that this agent has granted to its own user.
	Dev bool
	// Reserved has the agent's own directories and secrets. No origin may contain one, or lie in one.
	// A second mount of a directory is recognized, but a hard link or a mount of a single file is not.
	Reserved []string
	// LeavesOutReserved allows an origin that contains reserved directories, and does not show those.
	// All secrets must lie in them.
	LeavesOutReserved bool
	// ReservedName, if not empty, makes each directory of that name a reserved one that is not shown.
	ReservedName string
	// FollowsFiles lets a link that this agent has granted follow each symbolic link to a file, unless that is reserved.
	FollowsFiles bool
	// Lent returns the readers that the programs of ctx lend for a URL, or nil. If it is set, URLs are read
	// only through them.
	Lent func(ctx context.Context, url s3url.URL) s3client.Readers
}

// Origins says what an agent may read. Without tokens the API is open, so this alone keeps a link from
// publishing the agent's passwords. The zero value allows nothing. It is safe for concurrent use.
type Origins struct {
	directories []string
	readers     map[string]*s3client.Reader
	isDev       bool
	reserved    []string
	// reservedDirs finds the agent's directories under any name, as in a second mount.
	reservedDirs []fs.FileInfo
	reservedName string
	followsFiles bool
	// locations has the place of each reader.
	locations map[string]s3url.URL
	lent      func(context.Context, s3url.URL) s3client.Readers // nil unless the agent borrows
}

// NewOrigins opens no connection and no origin. The Service that gets the result closes it.
//
// Errors: those of s3client.New.
func NewOrigins(cfg OriginsConfig) (*Origins, error) {
	o := &Origins{isDev: cfg.Dev, readers: map[string]*s3client.Reader{}, reserved: []string{"/proc", "/sys", "/dev"}}
	o.followsFiles, o.reservedName = cfg.FollowsFiles, cfg.ReservedName
	o.lent = cfg.Lent
	for _, dir := range cfg.Directories {
		o.directories = append(o.directories, filepath.Clean(dir))
	}

	for _, path := range cfg.Reserved {
		if path == "" {
			continue
		}

		path, _ = filepath.Abs(path)
		if !cfg.LeavesOutReserved {
			o.reserved = append(o.reserved, path, realPath(path))
		}
		if info, err := os.Stat(path); err == nil && info.IsDir() {
			o.reservedDirs = append(o.reservedDirs, info)
		}
	}

	o.locations = map[string]s3url.URL{}
	for _, target := range cfg.S3 {
		reader, err := s3client.NewReader(target, s3Tries)
		if err != nil {
			return nil, fmt.Errorf("origin %s: %w", target.Name, err)
		}
		o.readers[target.Name], o.locations[target.Name] = reader, locationOf(target)
	}
	return o, nil
}

func (o *Origins) close() {
	for _, reader := range o.readers {
		reader.Close()
	}
}

// realPath resolves the symbolic links in as much of an absolute path as exists.
func realPath(path string) string {
	if real, err := filepath.EvalSymlinks(path); err == nil || path == filepath.Dir(path) {
		return real
	}
	return filepath.Join(realPath(filepath.Dir(path)), filepath.Base(path))
}

// LiesIn reports whether a path is a directory or lies below it, as they are written or after their
// symbolic links are resolved.
func LiesIn(path, dir string) bool {
	path, _ = filepath.Abs(path)
	dir, _ = filepath.Abs(dir)
	return contains(dir, path) || contains(realPath(dir), realPath(path))
}

// CheckBeside returns an ErrInvalidArgument with Field "directory" if dir, to which FrameDB is to write,
// overlaps an origin.
func CheckBeside(dir, origin string) error {
	if !LiesIn(dir, origin) && !LiesIn(origin, dir) {
		return nil
	}
	return wire.InField("directory", wire.Errorf(wire.CodeInvalidArgument,
		"%s overlaps %s, whose files links show, and where FrameDB never writes: give a directory beside it", dir, origin))
}

// contains reports whether inner is outer, or lies below it. Both are clean and absolute.
func contains(outer, inner string) bool {
	return inner == outer || strings.HasPrefix(inner, strings.TrimSuffix(outer, "/")+"/")
}

func (o *Origins) s3(node wire.NodeName, name string) (*s3client.Reader, error) {
	if reader, found := o.readers[name]; found {
		return reader, nil
	}

	return nil, unavailable("node %s has no origin %q in S3; it has %s. Add it to the setting origins of all agents, and restart them",
		node, name, listOrNone(slices.Sorted(maps.Keys(o.readers))))
}

func listOrNone(names []string) string {
	if len(names) == 0 {
		return "none"
	}
	return strings.Join(names, ", ")
}

// openDirectory checks what it has opened, so that no exchange of a symbolic link can get between the two.
//
// Errors: ErrUnavailable, with the remedy.
func (o *Origins) openDirectory(node wire.NodeName, path string, isGranted bool) (*directory, error) {
	isFree := isGranted && o.isDev
	entries := slices.DeleteFunc(slices.Clone(o.directories), func(entry string) bool { return !contains(entry, path) })
	if len(entries) == 0 && !isFree { // before any look at it, whose error would tell what exists
		return nil, o.errNotAllowed(node, path)
	}

	d, err := openRoot(path)
	if err != nil {
		return nil, explainRoot(node, path, err)
	}
	d.node, d.reserved, d.reservedName = node, o.reservedDirs, o.reservedName

	switch reserved := o.reservedAround(d); {
	case reserved != "":
		err = errReserved(d, reserved)
	case !isFree && !o.allows(d.real, entries):
		err = o.errNotAllowed(node, fmt.Sprintf("%s leads to %s, which", path, d.real))
	}
	if err != nil {
		d.close()
		return nil, err
	}
	return d, nil
}

// allows resolves only the entries that the link has named. Any other may be a mount that hangs.
func (o *Origins) allows(real string, named []string) bool {
	return slices.ContainsFunc(o.directories, func(entry string) bool { return contains(entry, real) }) ||
		slices.ContainsFunc(named, func(entry string) bool { return contains(realPath(entry), real) })
}

func (o *Origins) reservedAround(d *directory) string {
	for _, path := range o.reserved {
		if contains(path, d.real) || contains(d.real, path) {
			return path
		}
	}

	if d.isReserved(d.info) {
		return "the agent's data"
	}

	for above := filepath.Dir(d.real); above != filepath.Dir(above); above = filepath.Dir(above) {
		if info, err := os.Stat(above); err == nil && d.isReserved(info) {
			return above
		}
	}
	return ""
}

// checkMovedSecrets follows the symbolic links of the reserved paths again. Kubernetes puts each version
// of a secret into a new directory.
func (o *Origins) checkMovedSecrets(d *directory) error {
	for _, path := range o.reserved {
		if d.overlaps(path) {
			return errReserved(d, realPath(path))
		}
	}
	return nil
}

func errReserved(d *directory, reserved string) error {
	return unavailable("%s cannot be linked, because it contains or is in %s, which belongs to the system or to the agent of node %s: "+
		"give a directory that has only your files", d.path, reserved, d.node)
}

func (o *Origins) errNotAllowed(node wire.NodeName, what string) error {
	remedy := "Add it, or a directory above it, to the agent's setting origins, and restart the agent"
	if o.isDev {
		remedy = "Link it on that node as root or as the agent's user, through the agent's socket; or add it to the setting origins"
	}

	return unavailable("%s is not below an origin of node %s, which has %s. %s", what, node, listOrNone(o.directories), remedy)
}

const remedyForSandbox = "In a container or a pod, mount it read-only at this path; " +
	"in a systemd unit with a sandbox, add BindReadOnlyPaths="

func explainRoot(node wire.NodeName, path string, err error) error {
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return unavailable("%s does not exist for the agent of node %s: check the path and its mount. %s", path, node, remedyForSandbox)
	case errors.Is(err, fs.ErrPermission):
		return unavailable("the agent of node %s runs as the user %s, who cannot read %s: let that user read it, and enter the directories above it. %s",
			node, agentUser(), path, remedyForSandbox)
	case errors.Is(err, syscall.ENOTDIR):
		return unavailable("%s on node %s is not a directory: give the directory that has the files", path, node)
	}
	return unavailable("node %s cannot open %s: %v. Check its mount", node, path, causeOf(err))
}

func agentUser() string {
	if u, err := user.Current(); err == nil {
		return u.Username
	}
	return strconv.Itoa(os.Getuid())
}

// causeOf leaves out the operation and the path, which the caller says better.
func causeOf(err error) error {
	if pathErr, isPathErr := errors.AsType[*fs.PathError](err); isPathErr {
		return pathErr.Err
	}
	return err
}
