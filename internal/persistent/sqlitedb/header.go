package sqlitedb

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/framedb/framedb/internal/lib/atomicfile"
)

// applicationID marks a database whose pages have our checksums.
const applicationID = "FrDB"

// The offsets in the first page, from SQLite's description of its file format.
const (
	atPageSize      = 16
	atVersions      = 18
	atReserved      = 20
	atFractions     = 21
	atChangeCounter = 24
	atPageCount     = 28
	atSchemaFormat  = 44
	atEncoding      = 56
	atApplicationID = 68
	atValidFor      = 92
	atSchemaTable   = 100
)

// Create writes a database without tables. It writes the one page itself, because no SQL reserves the
// bytes for the checksums. It creates the missing directories, but syncs only the file's own.
//
// Errors: ErrUnavailable, ErrDiskFull.
func Create(path string) error {
	page := emptyDatabase()
	seal(page, 0)

	err := os.MkdirAll(filepath.Dir(path), 0o700)
	if err == nil {
		err = atomicfile.Write(path, page, 0o600)
	}
	return (&file{path: path}).explain(err)
}

func emptyDatabase() []byte {
	const wal, utf8, tableLeaf = 2, 1, 0x0d
	order := binary.BigEndian

	page := make([]byte, pageSize)
	copy(page, "SQLite format 3\x00")
	order.PutUint16(page[atPageSize:], pageSize)
	copy(page[atVersions:], []byte{wal, wal})
	page[atReserved] = sumSize
	copy(page[atFractions:], []byte{64, 32, 32}) // the format allows no others
	order.PutUint32(page[atChangeCounter:], 1)
	order.PutUint32(page[atPageCount:], 1)
	order.PutUint32(page[atSchemaFormat:], 4)
	order.PutUint32(page[atEncoding:], utf8)
	copy(page[atApplicationID:], applicationID)
	order.PutUint32(page[atValidFor:], 1)

	page[atSchemaTable] = tableLeaf
	order.PutUint16(page[atSchemaTable+5:], pageSize-sumSize) // where its cells begin
	return page
}

// errHeader is returned for a file that Create has not made, or whose start is damaged.
var errHeader = errors.New("it does not begin like a database of FrameDB")

// checkHeader compares the fields that never change. SQLite would take an empty file for a new
// database, and delete its WAL. With another size of pages, it would read past the checksums.
func checkHeader(file *os.File) error {
	got := make([]byte, atSchemaTable)
	if _, err := file.ReadAt(got, 0); err == io.EOF {
		return errHeader
	} else if err != nil {
		return err
	}

	want := emptyDatabase()
	if !bytes.Equal(got[:atChangeCounter], want[:atChangeCounter]) || !bytes.HasPrefix(got[atApplicationID:], []byte(applicationID)) {
		return errHeader
	}
	return nil
}
