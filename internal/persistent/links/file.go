package links

import (
	"encoding/binary"
	"io/fs"
	"mime"
	"path"
	"strings"
	"syscall"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/objectdir"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// file is a file of an origin.
type file struct {
	// name is the path below the origin.
	name     string
	size     int64
	modified int64  // in microseconds, which most file systems and copying tools keep
	etag     string // only in S3
	state    bodies.FileState
}

// hasStampOf ignores the state, which also changes with a file's mode or its number of names.
func (f file) hasStampOf(other file) bool {
	f.state = other.state
	return f == other
}

// stateOf leaves out a ctime that only repeats the time of the last write. Most files then need no row for it.
func stateOf(info fs.FileInfo) bodies.FileState {
	stat := info.Sys().(*syscall.Stat_t)

	state := bodies.FileState{Inode: stat.Ino}
	if changed := ctimeOf(stat); changed != info.ModTime().UnixNano() {
		state.Changed = changed
	}
	return state
}

// Stat is a file as it is now. It passes between agents.
type Stat struct {
	objects.Info
	bodies.FileState
}

func (l *link) statOf(f file) Stat { return Stat{infoOf(l.rowOf(f)), f.state} }

// rowOf gives a file its key and its stamp. Stored results name stamps, so their formula must never change.
// It leaves out the inode, the ctime and the origin, so that a copy on a new disk repeats no work.
func (l *link) rowOf(f file) bodies.LinkedFile {
	key := l.Folder + f.name
	if f.size == 0 { // older programs compare an empty file with its checksum, and ask no agent that could refuse
		return bodies.LinkedFile{Key: objects.Key(key), Modified: f.modified, Stamp: objects.SumOf(nil)}
	}

	var buffer [objects.MaxKey + 64]byte
	text := append(append(buffer[:0], key...), 0)
	text = binary.BigEndian.AppendUint64(text, uint64(f.size))
	if f.etag != "" {
		text = append(text, f.etag...)
	} else {
		text = binary.BigEndian.AppendUint64(text, uint64(f.modified))
	}

	return bodies.LinkedFile{Key: objects.Key(key), Size: f.size, Modified: f.modified, Stamp: objects.SumOf(text), Changed: f.state.Changed}
}

// latestTime is the last millisecond that JSON and HTTP can express. A file may claim any time.
const latestTime = 253402300799999

func infoOf(row bodies.LinkedFile) objects.Info {
	modified := time.UnixMilli(min(max(row.Modified/1000, 0), latestTime)).UTC()

	return objects.Info{
		Key: row.Key, Size: row.Size, Sum: row.Stamp, ContentType: mime.TypeByExtension(path.Ext(string(row.Key))),
		Created: modified, Modified: modified, Linked: true,
	}
}

func (l *link) entryOf(info objects.Info) bodies.Entry {
	entry := bodies.Entry{Info: info, Name: bodies.Name(info.Sum), HasBody: info.Size > bodies.MaxInline}
	entry.InDirectory = !l.isS3()
	if !l.Shared {
		entry.Node = l.Node
	}
	return entry
}

func (l *link) entryOfRow(row bodies.LinkedFile) bodies.Entry {
	entry := l.entryOf(infoOf(row))
	entry.Changed, entry.Content = row.Changed, row.Content
	return entry
}

// isSameRow compares what LinkTables.PutFiles stores.
func isSameRow(a, b bodies.LinkedFile) bool {
	a.Changed, a.Content = b.Changed, b.Content
	return a == b
}

// selection says which names a link shows. Scans and reads share it.
type selection struct {
	folder  string
	exclude objectdir.Patterns
	// hidesSystem leaves out objectdir.SystemNames.
	hidesSystem bool
}

func (l *link) selection() selection { return selection{l.Folder, l.Exclude, l.HasDefaultExcludes} }

// hides returns why the last element of a path is left out whatever it is, or "".
func (s selection) hides(name string) wire.LeftOutReason {
	base := name[strings.LastIndexByte(name, '/')+1:]
	if strings.HasPrefix(base, ".") {
		return wire.LeftOutHidden
	}
	if s.exclude.ExcludesEntry(name) {
		return wire.LeftOutExcluded
	}
	if s.hidesSystem && objectdir.IsSystemName(base) {
		return wire.LeftOutSystem
	}
	return ""
}

// hidesPath is like hides, for each element of a path. It also returns the path up to that element.
func (s selection) hidesPath(name string) (hidden string, why wire.LeftOutReason) {
	for end := range len(name) + 1 {
		if end < len(name) && name[end] != '/' {
			continue
		}
		if why := s.hides(name[:end]); why != "" {
			return name[:end], why
		}
	}
	return "", ""
}

func (s selection) makesKey(name string) bool { return objects.Key(s.folder+name).Validate() == nil }

// WouldShow reports whether a link would show a file with this key, if there were one.
func (s *Service) WouldShow(bucket wire.FrameDBID, key objects.Key) bool {
	l := s.linkOf(bucket, key)
	if l == nil {
		return false
	}

	_, why := l.selection().hidesPath(l.nameOf(key))
	return why == ""
}
