package galera

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"
	"time"

	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/lib/uncached"
)

// InnoDB keeps its tables in files of pages. In its default format, full_crc32, a page has these big-endian fields:
//
//	4   4 bytes  its number in the file
//	16  8 bytes  the position in the redo log of its last change
//	24  2 bytes  its type; with the highest bit, the rest is the size of a compressed page, in units of 256 bytes
//	-4  4 bytes  the CRC-32C of all before
//
// A page that was never written has only zeros. So a page that a disk has filled with zeros passes as unused.
const (
	pageSize     = 16 << 10
	numberOffset = 4
	changeOffset = 16
	typeOffset   = 24
	isCompressed = 1 << 15
)

const (
	// pieceSize is how much of a file is read at once.
	pieceSize = 1 << 20
	// A page is damaged if this many further reads, each after rereadPause, give the same wrong bytes.
	rereads     = 5
	rereadPause = 100 * time.Millisecond
)

var (
	castagnoli   = crc32.MakeTable(crc32.Castagnoli)
	pageFileName = regexp.MustCompile(`^(ibdata\d+|undo\d+|.*\.ibd)$`)
)

// DamageError is returned when a member's files prove that its database is damaged.
type DamageError struct{ What string }

func (e DamageError) Error() string { return e.What }

// isIntact reports whether a page has the right checksum, and is at its place.
func isIntact(page []byte, number int64) bool {
	size := pageSize
	if kind := binary.BigEndian.Uint16(page[typeOffset:]); kind&isCompressed != 0 {
		size = int(kind&^isCompressed) << 8
	}
	if size == 0 || size > pageSize || int64(binary.BigEndian.Uint32(page[numberOffset:])) != number {
		return false
	}
	return crc32.Checksum(page[:size-4], castagnoli) == binary.BigEndian.Uint32(page[size-4:])
}

func isEmpty(page []byte) bool { return page[0] == 0 && bytes.Equal(page[1:], page[:len(page)-1]) }

// pageFile is a file of a database, whose server may be writing to it.
type pageFile struct {
	data, name string
	// pause waits between two reads of a page. It returns false when ctx has ended.
	pause func(ctx context.Context) bool
}

func newPageFile(data, name string) pageFile {
	return pageFile{data, name, func(ctx context.Context) bool { return retry.Sleep(ctx, rereadPause) }}
}

func (f pageFile) path() string { return filepath.Join(f.data, f.name) }

// hasChecksums reports whether the file has the default format. It looks at several pages, because some may be damaged.
func (f pageFile) hasChecksums() bool {
	if !pageFileName.MatchString(f.name) {
		return false
	}

	for number := range int64(16) {
		if page, err := f.readPage(number); err == nil && isIntact(page, number) {
			return true
		}
	}
	return false
}

// copy copies the bytes between two offsets from r, which is at the first one. It hands on no damaged page.
//
// Errors: DamageError, and io.ErrUnexpectedEOF if the file has become shorter.
func (f pageFile) copy(ctx context.Context, w io.Writer, r io.Reader, from, to int64) error {
	hasChecksums := f.hasChecksums()
	buffer := make([]byte, min(pieceSize, to-from))

	for ; from < to; from += pieceSize {
		piece := buffer[:min(pieceSize, to-from)]
		switch _, err := io.ReadFull(r, piece); {
		case errors.Is(err, syscall.EIO):
			return DamageError{fmt.Sprintf("its disk cannot read %s", f.name)}
		case err == io.EOF:
			return io.ErrUnexpectedEOF
		case err != nil:
			return err
		}

		for at := 0; hasChecksums && at+pageSize <= len(piece); at += pageSize {
			if err := f.verify(ctx, piece[at:at+pageSize], (from+int64(at))/pageSize); err != nil {
				return err
			}
		}

		if _, err := w.Write(piece); err != nil {
			return err
		}
		if err := ctx.Err(); err != nil {
			return err
		}
	}
	return nil
}

// verify reads a wrong page again into the same memory, because the server may have been writing it.
func (f pageFile) verify(ctx context.Context, page []byte, number int64) error {
	// These pages are the doublewrite buffer, which has copies of other pages.
	if f.name == "ibdata1" && number >= 64 && number < 192 {
		return nil
	}

	for same := 0; !isIntact(page, number) && !isEmpty(page) && !f.isFree(page, number); same++ {
		if same == rereads {
			return DamageError{fmt.Sprintf("page %d of %s is damaged", number, f.name)}
		}
		if !f.pause(ctx) {
			return ctx.Err()
		}

		again, err := f.readPage(number)
		if err != nil {
			return err
		}
		if !slices.Equal(again, page) {
			same = -1
			copy(page, again)
		}
	}
	return nil
}

// isFree reports whether InnoDB has given up a page. A power cut may have torn such a page, and nothing reads it.
//
// The first of each 16,384 pages describes them. From byte 150, it has 40 bytes for each 64 pages. Their last 16 bytes
// have two bits for each page, of which the lower one says that it is free.
func (f pageFile) isFree(page []byte, number int64) bool {
	index := number % pageSize
	descriptor, err := f.readPage(number - index)
	if err != nil || !isIntact(descriptor, number-index) {
		return false
	}

	// The server may not have written the descriptor since it took the page.
	if binary.BigEndian.Uint64(descriptor[changeOffset:]) < binary.BigEndian.Uint64(page[changeOffset:]) {
		return false
	}

	bits := descriptor[150+index/64*40+24+index%64/4]
	return (bits>>(index%4*2))&1 == 1
}

func (f pageFile) readPage(number int64) ([]byte, error) {
	r, err := f.openAt(number * pageSize)
	if err != nil {
		return nil, err
	}
	defer r.Close()

	page := make([]byte, pageSize)
	if _, err = io.ReadFull(r, page); err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return page, err
}

// openAt returns a reader that sees what the disk holds.
func (f pageFile) openAt(offset int64) (io.ReadCloser, error) {
	file, err := os.Open(f.path())
	if err != nil {
		return nil, err
	}
	if _, err := file.Seek(offset, io.SeekStart); err != nil {
		file.Close()
		return nil, err
	}
	return uncached.NewReader(file), nil
}
