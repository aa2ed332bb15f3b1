package folders

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/atomicfile"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
)

// The records have a folder of their own in the bucket's folder. It is closed to other users.
//
//	records/                mode 0700, like its subfolders
//	  complete              exists once each body has had a record; its mtime is that of markSynced
//	  00/ to ff/            the first two digits of a name; created on first use
//	    NAME.record         mode 0600; sqlstore/record.go has the format
//	    NAME.unused         a record that a rebuild has not used; its body is a stray
const (
	recordsFolder = "records"
	completeFile  = "complete"
	recordSuffix  = ".record"
	unusedSuffix  = ".unused"
)

var _ bodies.Recorder = (*Dir)(nil)

// RecordPath returns the file of a body's record.
func (d *Dir) RecordPath(name bodies.Name) string {
	text := name.String()
	return filepath.Join(d.path, recordsFolder, text[:2], text+recordSuffix)
}

// WriteRecord implements bodies.Recorder.
func (d *Dir) WriteRecord(_ context.Context, name bodies.Name, record []byte) error {
	if err := d.writeRecord(name, record); err != nil {
		return err
	}

	d.unrecorded.remove(name)
	d.unsynced.add(d, name)
	return nil
}

// writeRecord syncs nothing.
func (d *Dir) writeRecord(name bodies.Name, record []byte) error {
	if err := d.CheckOwner(); err != nil {
		return err
	}

	path := d.RecordPath(name)
	file, err := d.openRecord(path)
	if err != nil {
		return err
	}

	// The file is not emptied first, so a second writer of the same bytes never takes the record away.
	_, err = file.Write(record)
	if err == nil {
		err = file.Truncate(int64(len(record)))
	}
	if closeErr := file.Close(); err == nil {
		err = closeErr
	}

	// The sweep removes a body before its record. So it will see this record if the body is still there.
	if _, missing := os.Lstat(d.pathOf(name)); errors.Is(missing, fs.ErrNotExist) {
		return d.explain(removeIfPresent(path))
	}
	return d.explain(err)
}

func (d *Dir) openRecord(path string) (*os.File, error) {
	const flags, mode = os.O_WRONLY | os.O_CREATE, 0o600

	file, err := os.OpenFile(path, flags, mode)
	if errors.Is(err, fs.ErrNotExist) {
		if err := d.makeRecordFolder(filepath.Dir(path)); err != nil {
			return nil, err
		}
		file, err = os.OpenFile(path, flags, mode)
	}
	return file, d.explain(err)
}

// makeRecordFolder creates nothing unless the bucket's disk is there.
func (d *Dir) makeRecordFolder(path string) error {
	if err := d.Probe(); err != nil {
		return err
	}

	for _, folder := range []string{filepath.Join(d.path, recordsFolder), path} {
		if err := d.folderSyncs.makeFolder(folder); err != nil {
			return d.explain(err)
		}
	}
	return nil
}

// readRecord returns the record of a body. Its errors do not have the body's name.
//
// Errors: ErrNotFound, ErrCorrupt, ErrUnavailable (the file cannot be read).
func (d *Dir) readRecord(name bodies.Name) (sqlstore.Record, error) {
	file, err := os.Open(d.RecordPath(name))
	if errors.Is(err, fs.ErrNotExist) {
		return sqlstore.Record{}, wire.Errorf(wire.CodeNotFound, "it has no record")
	} else if err != nil {
		return sqlstore.Record{}, d.explain(err)
	}
	defer file.Close()

	data, err := io.ReadAll(io.LimitReader(file, bodies.MaxRecord))
	if err != nil {
		return sqlstore.Record{}, d.explain(err)
	}

	record, err := sqlstore.DecodeRecord(data)
	if err == nil && record.Name() != name {
		return sqlstore.Record{}, wire.Errorf(wire.CodeCorrupt, "its record is that of another file")
	}
	return record, err
}

// HasAllRecords reports whether each body has been given a record, so that a rebuild can find it.
// That is false for a bucket of format 6, until its upgraded owner has written them.
func (d *Dir) HasAllRecords() (bool, error) {
	until, err := d.syncedUntil()
	return !until.IsZero(), err
}

// Recorded implements bodies.Bucket.Recorded. A damaged record counts too.
func (d *Dir) Recorded(names []bodies.Name) (recorded []bodies.Name, err error) {
	for _, name := range names {
		switch _, err := os.Lstat(d.RecordPath(name)); {
		case err == nil:
			recorded = append(recorded, name)
		case !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR):
			return nil, d.explain(err)
		}
	}

	// A disk that is not mounted looks like one without records.
	return recorded, d.Probe()
}

// MarkAllRecorded makes HasAllRecords true.
func (d *Dir) MarkAllRecorded() error {
	folder := filepath.Join(d.path, recordsFolder)
	if err := d.makeRecordFolder(folder); err != nil {
		return err
	}
	return d.explain(atomicfile.Write(filepath.Join(folder, completeFile), nil, 0o600))
}

func removeIfPresent(path string) error { return unlessMissing(os.Remove(path)) }
