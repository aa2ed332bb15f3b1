package sqlitedb

import (
	"encoding/binary"
	"fmt"
	"unsafe"

	"github.com/zeebo/xxh3"
	"modernc.org/libc"
	sqlite3 "modernc.org/sqlite/lib"
)

// The last 8 bytes of each page, which SQLite leaves alone, are the XXH3-64 of the others, most
// significant byte first. Its seed is the page's offset, so a page in the wrong place is wrong too.
const (
	pageSize = 4096
	sumSize  = 8
)

func sumOf(page []byte, offset int64) uint64 {
	return xxh3.HashSeed(page[:pageSize-sumSize], uint64(offset))
}

func seal(page []byte, offset int64) {
	binary.BigEndian.PutUint64(page[pageSize-sumSize:], sumOf(page, offset))
}

func isIntact(page []byte, offset int64) bool {
	return binary.BigEndian.Uint64(page[pageSize-sumSize:]) == sumOf(page, offset)
}

// checksumVFS names a layer around SQLite's file operations, which seals each page that is written to
// the database's file, and verifies each that is read from it.
//
// The driver is C that was translated to Go. Its pointers are integers into memory that Go does not
// manage, and its function pointers are the bits of Go's function values.
const checksumVFS = "framedb"

// layer is the VFS. SQLite sees only its first field.
type layer struct {
	sqlite3.Tsqlite3_vfs
	inner uintptr // the default VFS
}

// layerMethods are the operations of one file. They lie behind the default VFS's part of that file.
type layerMethods struct {
	sqlite3.Tsqlite3_io_methods
	inner uintptr // the methods that the default VFS has set
}

type (
	openFunc     = func(tls *libc.TLS, vfs, name, file uintptr, flags int32, outFlags uintptr) int32
	transferFunc = func(tls *libc.TLS, file, buffer uintptr, n int32, offset int64) int32
	truncateFunc = func(tls *libc.TLS, file uintptr, size int64) int32
	deviceFunc   = func(tls *libc.TLS, file uintptr) int32
)

func pointee[T any](address uintptr) *T { return (*T)(unsafe.Add(nil, address)) }

// pointerTo takes only declared functions, whose values never move.
func pointerTo[F any](f F) uintptr { return *(*uintptr)(unsafe.Pointer(&f)) }

func function[F any](pointer uintptr) F { return *(*F)(unsafe.Pointer(&pointer)) }

// registerChecksums registers the VFS for the life of the process.
func registerChecksums() error {
	tls := libc.NewTLS()
	defer tls.Close()

	name, err := libc.CString(checksumVFS)
	if err != nil {
		return err
	}
	inner := sqlite3.Xsqlite3_vfs_find(tls, 0)
	address := sqlite3.Xsqlite3_malloc(tls, int32(unsafe.Sizeof(layer{})))
	if inner == 0 || address == 0 {
		return fmt.Errorf("SQLite cannot be set up")
	}

	vfs := pointee[layer](address)
	*vfs = layer{Tsqlite3_vfs: *pointee[sqlite3.Tsqlite3_vfs](inner), inner: inner}
	vfs.FzName, vfs.FpNext = name, 0
	vfs.FszOsFile += int32(unsafe.Sizeof(layerMethods{}))
	vfs.FxOpen = pointerTo[openFunc](openSealed)

	if code := sqlite3.Xsqlite3_vfs_register(tls, address, 0); code != sqlite3.SQLITE_OK {
		return fmt.Errorf("SQLite cannot be set up: error %d", code)
	}
	return nil
}

// openSealed leaves the WAL as it is. SQLite verifies that itself when it recovers.
func openSealed(tls *libc.TLS, vfs, name, file uintptr, flags int32, outFlags uintptr) int32 {
	inner := pointee[layer](vfs).inner
	innerVFS := pointee[sqlite3.Tsqlite3_vfs](inner)

	code := function[openFunc](innerVFS.FxOpen)(tls, inner, name, file, flags, outFlags)
	if code != sqlite3.SQLITE_OK || flags&sqlite3.SQLITE_OPEN_MAIN_DB == 0 {
		return code
	}

	opened := pointee[sqlite3.Tsqlite3_file](file)
	address := file + uintptr(innerVFS.FszOsFile)

	methods := pointee[layerMethods](address)
	*methods = layerMethods{Tsqlite3_io_methods: *pointee[sqlite3.Tsqlite3_io_methods](opened.FpMethods), inner: opened.FpMethods}
	methods.FxRead = pointerTo[transferFunc](readSealed)
	methods.FxWrite = pointerTo[transferFunc](writeSealed)
	methods.FxTruncate = pointerTo[truncateFunc](keepAllocation)
	methods.FxDeviceCharacteristics = pointerTo[deviceFunc](describeDevice)

	opened.FpMethods = address
	return code
}

func innerMethods(file uintptr) *sqlite3.Tsqlite3_io_methods {
	methods := pointee[layerMethods](pointee[sqlite3.Tsqlite3_file](file).FpMethods)
	return pointee[sqlite3.Tsqlite3_io_methods](methods.inner)
}

// readSealed verifies whole pages. SQLite reads less only from the header, which it then reads again.
func readSealed(tls *libc.TLS, file, buffer uintptr, n int32, offset int64) int32 {
	code := function[transferFunc](innerMethods(file).FxRead)(tls, file, buffer, n, offset)

	hasBytes := code == sqlite3.SQLITE_OK || code == sqlite3.SQLITE_IOERR_SHORT_READ
	if hasBytes && n == pageSize && !isIntact(pointee[[pageSize]byte](buffer)[:], offset) {
		return sqlite3.SQLITE_IOERR_DATA
	}
	return code
}

func writeSealed(tls *libc.TLS, file, buffer uintptr, n int32, offset int64) int32 {
	if n == pageSize {
		seal(pointee[[pageSize]byte](buffer)[:], offset)
	}
	return function[transferFunc](innerMethods(file).FxWrite)(tls, file, buffer, n, offset)
}

// keepAllocation ignores the truncation that ends each checkpoint. The database never shrinks, so that
// would only free the blocks that space has allocated.
func keepAllocation(*libc.TLS, uintptr, int64) int32 { return sqlite3.SQLITE_OK }

// describeDevice keeps SQLite from reading parts of the pages of long values.
func describeDevice(tls *libc.TLS, file uintptr) int32 {
	return function[deviceFunc](innerMethods(file).FxDeviceCharacteristics)(tls, file) &^ sqlite3.SQLITE_IOCAP_SUBPAGE_READ
}
