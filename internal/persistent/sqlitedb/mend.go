package sqlitedb

import (
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/framedb/framedb/internal/lib/atomicfile"
)

// condition describes the pages of a closed file.
type condition struct {
	// size is that of the whole pages. wantedSize is the header's, or 0 if the first page is wrong.
	size, wantedSize int64
	// wrongPages leaves out pages of zeros, because SQLite need not write a free page.
	wrongPages int
}

func (c condition) isTruncated() bool { return c.size < c.wantedSize }

func inspect(path string) (found condition, err error) {
	file, err := os.Open(path)
	if err != nil {
		return found, err
	}
	defer file.Close()

	err = eachPage(file, func(page []byte, offset int64) error {
		found.size += pageSize

		switch {
		case isBlank(page):
		case !isIntact(page, offset):
			found.wrongPages++
		case offset == 0:
			found.wantedSize = int64(binary.BigEndian.Uint32(page[atPageCount:])) * pageSize
		}
		return nil
	})
	return found, err
}

// reseal makes the checksums of a closed file match its pages, and restores the header's constant fields.
func reseal(path string) error {
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}

	err = eachPage(file, func(page []byte, offset int64) error {
		if offset == 0 {
			copy(page, emptyDatabase()[:atChangeCounter])
			copy(page[atApplicationID:], applicationID)
		}

		seal(page, offset)
		_, err := file.WriteAt(page, offset)
		return err
	})
	return errors.Join(err, file.Close())
}

func isBlank(page []byte) bool { return [pageSize]byte(page) == [pageSize]byte{} }

// eachPage leaves out an incomplete page at the end.
func eachPage(file *os.File, visit func(page []byte, offset int64) error) error {
	page := make([]byte, pageSize)
	for offset := int64(0); ; offset += pageSize {
		if _, err := file.ReadAt(page, offset); err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}

		if err := visit(page, offset); err != nil {
			return err
		}
	}
}

// copyDatabase copies a closed file and its WAL into a folder. It first deletes what a killed rebuild has left there.
func copyDatabase(path, folder string) error {
	if err := errors.Join(os.RemoveAll(folder), os.Mkdir(folder, 0o700)); err != nil {
		return err
	}

	if err := copyFile(path+"-wal", folder); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return copyFile(path, folder)
}

func copyFile(path, folder string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()

	return atomicfile.Copy(filepath.Join(folder, filepath.Base(path)), file, 0o600)
}
