package galera

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/framedb/framedb/internal/lib/atomicfile"
	"github.com/framedb/framedb/internal/lib/freespace"
)

const (
	// endName is the last entry of a full copy. A tar that is cut between two files looks complete without it.
	endName = "framedb-end"
	// versionRecord is the record of that entry which has the donor's Version.
	versionRecord = "FRAMEDB.version"
	// syncEvery is what a slow disk writes well within silenceTimeout.
	syncEvery = 32 << 20
	// keptFree is what a full copy leaves free, so that the agent can still write its log of Raft.
	keptFree = 32 << 20
)

// isOwn reports whether a file at the top of a data directory belongs to its member, and not to the database.
func isOwn(name string) bool {
	own := []string{grastateName, "gvwstate.dat", "galera.cache", "mariadbd.pid", "mariadbd.sock", "sst_error", "ibtmp1", ticketName, damageName}
	prefixes := []string{"gcache.page.", flushedName, "ddl_recovery", "GRA_"}
	return slices.Contains(own, name) || slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// writeDatabase writes the files of a member's database as a tar. Its server must not write meanwhile.
//
// Errors: DamageError. The tar then lacks its end.
func (d Dir) writeDatabase(ctx context.Context, w io.Writer) error {
	data := d.join(dataName)
	archive := tar.NewWriter(w)
	err := fs.WalkDir(os.DirFS(data), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case name == "." || isOwn(name):
			return nil
		case entry.IsDir():
			return archive.WriteHeader(&tar.Header{Typeflag: tar.TypeDir, Name: name})
		}
		return writeFile(ctx, archive, newPageFile(data, name))
	})
	if err != nil {
		return err
	}

	end := &tar.Header{Name: endName}
	if notes, _ := d.Notes(); notes.Version != "" { // any joiner may try a copy whose version is unknown
		end.PAXRecords = map[string]string{versionRecord: string(notes.Version)}
	}
	return errors.Join(archive.WriteHeader(end), archive.Close())
}

func writeFile(ctx context.Context, archive *tar.Writer, file pageFile) error {
	f, err := os.Open(file.path())
	if err != nil {
		return err
	}
	defer f.Close()

	info, err := f.Stat()
	if err != nil {
		return err
	}
	if err := archive.WriteHeader(&tar.Header{Name: file.name, Size: info.Size()}); err != nil {
		return err
	}
	return file.copy(ctx, archive, f, 0, info.Size())
}

// replaceDatabase gives a member the files of a tar. Its own database stays as it is until the tar is complete
// and synced, because the donor may yet find a damaged page.
func (d Dir) replaceDatabase(r io.Reader) error {
	incoming := d.join(incomingName)
	if err := errors.Join(d.DeleteIncoming(), os.Mkdir(incoming, 0o700)); err != nil {
		return err
	}
	defer d.DeleteIncoming()

	notes, _ := d.Notes() // as for a donor
	if err := receiveDatabase(r, incoming, notes.Version); err != nil {
		return fmt.Errorf("receive the database: %w", err)
	}
	if err := d.vacate(); err != nil {
		return err
	}
	return moveDatabase(incoming, d.join(dataName))
}

// vacate is like SetAside, for a server that already works in its data directory.
func (d Dir) vacate() error {
	data := d.join(dataName)
	aside, isComplete := d.asidePath()
	if err := errors.Join(os.Mkdir(aside, 0o700), atomicfile.SyncDir(string(d))); err != nil {
		return err
	}

	// The ticket goes first, so that half a database is never trusted.
	for _, name := range []string{ticketName, damageName} {
		if err := os.Rename(filepath.Join(data, name), filepath.Join(aside, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if err := atomicfile.SyncDir(data); err != nil {
		return err
	}

	if err := moveDatabase(data, aside); err != nil || isComplete {
		return err
	}
	return os.RemoveAll(aside)
}

// moveDatabase moves the files of a database, and leaves those of its member.
func moveDatabase(from, to string) error {
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}

	for _, entry := range entries {
		if isOwn(entry.Name()) {
			continue
		}
		if err := os.Rename(filepath.Join(from, entry.Name()), filepath.Join(to, entry.Name())); err != nil {
			return err
		}
	}
	return errors.Join(atomicfile.SyncDir(to), atomicfile.SyncDir(from))
}

// receiveDatabase writes the files of a tar into an empty directory, and syncs them.
func receiveDatabase(r io.Reader, dir string, own Version) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()

	archive := tar.NewReader(r)
	dirs := []string{"."}
	for {
		header, err := archive.Next()
		switch {
		case err != nil:
			return err
		case Version(header.PAXRecords[versionRecord]).IsNewerThan(own):
			return fmt.Errorf("the donor has MariaDB %s, and this member only %s", header.PAXRecords[versionRecord], own)
		case header.Name == endName:
			return syncDirs(dir, dirs)
		case header.Typeflag == tar.TypeDir:
			dirs = append(dirs, header.Name)
			err = root.Mkdir(header.Name, 0o700)
		default:
			err = receiveFile(root, header, archive)
		}
		if err != nil {
			return err
		}
	}
}

func receiveFile(root *os.Root, header *tar.Header, content io.Reader) error {
	if space, err := freespace.Of(root.Name()); err == nil && space.Free-header.Size < keptFree {
		return fmt.Errorf("%s does not fit on the disk", header.Name)
	}

	f, err := root.OpenFile(header.Name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(copySyncing(f, content), f.Close())
}

// syncingWriter is the part of a file that copySyncing uses.
type syncingWriter interface {
	io.Writer
	Sync() error
}

// copySyncing syncs after each syncEvery bytes, and at the end. The donor would give up during one long sync.
func copySyncing(w syncingWriter, r io.Reader) error {
	for {
		_, err := io.CopyN(w, r, syncEvery)
		if err != nil && err != io.EOF {
			return err
		}
		if failed := w.Sync(); failed != nil || err == io.EOF {
			return failed
		}
	}
}

func syncDirs(data string, dirs []string) error {
	for _, dir := range dirs {
		if err := atomicfile.SyncDir(filepath.Join(data, dir)); err != nil {
			return err
		}
	}
	return nil
}
