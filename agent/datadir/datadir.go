// Package datadir locks the agent's data directory and names its parts.
package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/atomicfile"
	"github.com/framedb/framedb/internal/lib/textfile"
)

// Dir is the data directory, which the agent locks while it runs. It contains:
//
//	agent.lock   locked while an agent runs, and written to probe the disk
//	node-name    the identity, written at the first start
//	as-typed     marks a directory whose configuration was always read literally
//	data-format  the data format that all agents have reached, from 8 on
//	clock        empty; its time is when the agent last trusted its clock
//	secret       what the agents share, unless secret_file names another
//	password     the Redis password, unless password_file names another
//	agent.sock   the unix socket, unless socket says otherwise
//	sockets/     the Redis sockets, unless socket_dir says otherwise
//	raft/        the log and the snapshots
//	process/     the files of the process driver
//	spool/       frames waiting for an instance that is down or slow
//	recorder/    segments waiting for their persistent instance
//	storage/     the data and other files of persistent instances
//	bodies/      the files of buckets, unless bodies_dir says otherwise
//	receipts/    which folders of buckets the agent has claimed
//	backups      the directories that a personal agent has used as backup targets
//	cache/       copies of objects, which may be deleted at any time
type Dir struct {
	path string
	lock *os.File
}

// Parts of a Dir.
const (
	LockFile     = "agent.lock"
	NameFile     = "node-name"
	AsTypedFile  = "as-typed"
	FormatFile   = "data-format"
	ClockFile    = "clock"
	SecretFile   = "secret"
	PasswordFile = "password"
	RaftDir      = "raft"
	ProcessDir   = "process"
	StorageDir   = "storage"
	BodiesDir    = "bodies"
	ReceiptsDir  = "receipts"
	BackupsFile  = "backups"
	CacheDir     = "cache"
	SpoolDir     = "spool"
	RecordingDir = "recorder"
	SocketsDir   = "sockets"
)

// Open creates the directory if necessary and locks it.
//
// Errors: ErrConflict (another agent or user has it, or a newer version has written it), ErrDiskFull, ErrInvalidArgument
// (it cannot be made or written to).
func Open(path string) (*Dir, error) {
	if err := CheckOwner(path, os.Geteuid()); err != nil {
		return nil, err
	}
	if err := checkFormat(path); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(path, 0o750); err != nil {
		return nil, dirError(path, err)
	}
	return lockDataDir(path)
}

func lockDataDir(path string) (*Dir, error) {
	lock, err := os.OpenFile(filepath.Join(path, LockFile), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, dirError(path, err)
	}
	if err := unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		lock.Close()
		return nil, wire.InField("data_dir", wire.Errorf(wire.CodeConflict,
			"another agent runs on %s: stop it, or give this one a directory of its own", path))
	}
	return &Dir{path: path, lock: lock}, nil
}

// dirError adds the remedy to an error from the data directory.
func dirError(path string, err error) error {
	code := wire.CodeInvalidArgument
	remedy := "give a directory that the agent may write to"
	if errors.Is(err, syscall.ENOSPC) {
		code, remedy = wire.CodeDiskFull, "free some space or give a directory on another disk"
	}
	return wire.InField("data_dir", fmt.Errorf("%w: %s: %w", wire.Errorf(code, "%s", remedy), path, err))
}

// Probe writes a byte to the lock file, and returns when the disk has taken or refused it.
func (d *Dir) Probe() {
	if _, err := d.lock.WriteAt([]byte("\n"), 0); err == nil {
		_ = d.lock.Sync()
	}
}

// Close unlocks the directory and optionally removes it, except for the folders of buckets that are another agent's.
func (d *Dir) Close(remove bool) error {
	// Closing is not enough: a child process shares the lock between its fork and exec.
	err := errors.Join(unix.Flock(int(d.lock.Fd()), unix.LOCK_UN), d.lock.Close())
	if remove {
		err = errors.Join(err, d.removeAllBut(d.foldersOfOthers()))
	}
	return err
}

// Join returns the path of a part of the directory.
func (d *Dir) Join(name string) string { return filepath.Join(d.path, name) }

// IsAgentDir reports whether the agent stores its own files in dir. Other subdirectories are
// left to the user, because the data directory may be a container's only volume.
func (d *Dir) IsAgentDir(dir string) bool {
	relative, err := filepath.Rel(realPath(d.path), realPath(dir))
	part, _, _ := strings.Cut(relative, string(filepath.Separator))
	return err == nil && slices.Contains([]string{".", RaftDir, ProcessDir, StorageDir, ReceiptsDir, SpoolDir, RecordingDir, SocketsDir}, part)
}

// realPath makes path absolute and, if it exists, resolves symbolic links.
func realPath(path string) string {
	if real, err := filepath.EvalSymlinks(path); err == nil {
		path = real
	}
	if abs, err := filepath.Abs(path); err == nil {
		path = abs
	}
	return path
}

// NodeName returns the directory's node name and stores it at the first start. The Raft
// log is bound to that name.
//
// Errors: ErrConflict (the requested name differs from the stored one).
func (d *Dir) NodeName(requested wire.NodeName) (wire.NodeName, error) {
	name, kept, err := ChooseName(d.path, requested)
	if err != nil || kept {
		return name, err
	}
	if err := d.Write(d.Join(AsTypedFile), ""); err != nil {
		return "", err
	}
	return name, d.Write(d.Join(NameFile), string(name)+"\n")
}

// ChooseName is like NodeName but neither locks nor changes the directory at path.
func ChooseName(path string, requested wire.NodeName) (name wire.NodeName, kept bool, err error) {
	b, err := os.ReadFile(filepath.Join(path, NameFile))
	switch {
	case err == nil:
		name = wire.NodeName(strings.TrimSpace(string(b)))
		if requested != "" && requested != name {
			return "", true, wire.InField("node_name", wire.Errorf(wire.CodeConflict,
				"%s belongs to node %q, not %q: keep that name, or give this node a directory of its own", path, name, requested))
		}
		return name, true, name.Validate()
	case !errors.Is(err, fs.ErrNotExist):
		return "", false, dirError(path, err)
	case requested == "":
		requested = HostName()
	}
	return requested, false, nil
}

var notInName = regexp.MustCompile(`[^a-z0-9.-]+`)

// HostName is the host's name in the form of a node name.
func HostName() wire.NodeName {
	host, _ := os.Hostname()
	name := wire.NodeName(strings.Trim(notInName.ReplaceAllString(strings.ToLower(host), "-"), "-."))
	if name.Validate() != nil {
		return "node"
	}
	return name
}

// StoredPassword reads a password file. It returns "" if that is the directory's own, and does not exist yet.
func (d *Dir) StoredPassword(file string) (string, error) {
	b, err := textfile.Read(file)
	if file == d.Join(PasswordFile) && errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", wire.InField("password_file", wire.Errorf(wire.CodeInvalidArgument, "%v", err))
	}
	return ParsePassword(file, b)
}

// ParsePassword returns the password in b. Its error names file as the origin.
func ParsePassword(file string, b []byte) (string, error) {
	password := strings.TrimSpace(string(b))
	if password == "" || strings.ContainsAny(password, " \t\r\n\"'\\") {
		return "", wire.InField("password_file", wire.Errorf(wire.CodeInvalidArgument,
			"%s: give one line without spaces, quotes and backslashes, which Redis' configuration cannot hold", file))
	}
	return password, nil
}

// Write replaces a file atomically and durably.
func (d *Dir) Write(file, content string) error {
	if err := atomicfile.Write(file, []byte(content), 0o600); err != nil {
		return dirError(d.path, err)
	}
	return nil
}
