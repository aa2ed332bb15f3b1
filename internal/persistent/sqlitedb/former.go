package sqlitedb

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
)

// copyFolder lies beside a damaged file, and has its mended copy while a rebuild reads that.
const copyFolder = "mended"

// OpenFormer opens a database that a rebuild has set aside. It mends a copy if that shows more rows than the file.
//
// Errors: those of [Files.Open]; sqlstore.ErrFormerUntried if the file is locked, or the copy cannot be written.
func OpenFormer(ctx context.Context, path string) (sqlstore.Former, error) {
	found, err := inspect(path)
	if err != nil { // a bad sector prevents a copy, but costs SQLite only its page
		return openAsItIs(path)
	}

	// The checkpoint of another program leaves several wrong pages, some of them in the metadata. Anything
	// else is real damage, and the checksums name exactly what it costs.
	former, err := openVerified(path, found)
	if err == nil && found.wrongPages > 1 && former.HasDamagedMetadata(ctx) {
		former.Close()
	} else if !errors.Is(err, wire.ErrCorrupt) {
		return former, err
	}

	former, err = openUnverified(ctx, path, found)
	if errors.Is(err, wire.ErrCorrupt) {
		return openVerified(path, found)
	}
	return former, err
}

func openAsItIs(path string) (sqlstore.Former, error) {
	var files Files
	if err := files.Open(path); errors.Is(err, sqlstore.ErrNotApplied) { // another program has locked it
		return sqlstore.Former{}, fmt.Errorf("%w: %w", sqlstore.ErrFormerUntried, err)
	} else if err != nil {
		return sqlstore.Former{}, err
	}
	return sqlstore.Former{Server: files.At(path).Server(), Close: func() { _ = files.Close(path) }}, nil
}

// openVerified pads a truncated file, which SQLite would refuse as a whole. The zeros fail their checksums.
func openVerified(path string, found condition) (sqlstore.Former, error) {
	if !found.isTruncated() {
		return openAsItIs(path)
	}
	return openCopy(path, func(copied string) error { return os.Truncate(copied, found.wantedSize) })
}

// openUnverified gives each page a new checksum. It returns an ErrCorrupt unless the trees are whole then.
func openUnverified(ctx context.Context, path string, found condition) (sqlstore.Former, error) {
	former, err := openCopy(path, func(copied string) error {
		if err := reseal(copied); err != nil {
			return err
		}
		return checkIntegrity(ctx, copied)
	})

	former.IsUnverified = true
	former.Doubt = fmt.Sprintf("the former database was read without its checksums, which are wrong in %d of its pages: "+
		"another program may have opened it", found.wrongPages)
	return former, err
}

// checkIntegrity also compares each index with its table, which the check of a bucket leaves to the checksums.
func checkIntegrity(ctx context.Context, path string) error {
	f, err := openFile(path)
	if err != nil {
		return err
	}
	return errors.Join(f.check(ctx, "integrity_check"), f.close())
}

// openCopy opens a copy that mend has changed. Its Close deletes the copy.
func openCopy(path string, mend func(copied string) error) (former sqlstore.Former, err error) {
	folder := filepath.Join(filepath.Dir(path), copyFolder)
	copied := filepath.Join(folder, filepath.Base(path))

	err = copyDatabase(path, folder)
	if err == nil {
		err = mend(copied)
	}
	if err == nil {
		former, err = openAsItIs(copied)
	}

	if err != nil {
		os.RemoveAll(folder)
		if !errors.Is(err, wire.ErrCorrupt) {
			err = fmt.Errorf("%w: it needs a copy in %s: %w", sqlstore.ErrFormerUntried, folder, err)
		}
		return former, err
	}

	closeCopy := former.Close
	former.Close = func() {
		closeCopy()
		os.RemoveAll(folder)
	}
	return former, nil
}
