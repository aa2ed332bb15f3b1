package sqlitedb

import (
	"database/sql"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
)

func TestClosedFileIsUnavailableUntilItIsOpened(t *testing.T) {
	d := newDatabase(t, t.TempDir())
	must(t, d.inserting("before")())
	must(t, d.files.Close(d.path))

	if err := d.inserting("closed")(); !errors.Is(err, wire.ErrUnavailable) || !errors.Is(err, sqlstore.ErrNotApplied) {
		t.Errorf("got %v, want an ErrUnavailable that may be repeated", err)
	}
	if left, _ := filepath.Glob(filepath.Join(filepath.Dir(filepath.Dir(d.path)), "*", "*")); len(left) != 1 {
		t.Errorf("got the files %v after the close, want only the database", left)
	}

	must(t, d.files.Open(d.path))
	if got := d.count("1"); got != 1 {
		t.Errorf("got %d rows, want 1", got)
	}
}

func TestOpenCreatesNoFile(t *testing.T) {
	d := at(t, filepath.Join(t.TempDir(), "missing.db"))

	err := d.files.Open(d.path)
	if _, absent := os.Stat(d.path); !errors.Is(err, wire.ErrUnavailable) || absent == nil {
		t.Errorf("got %v, and %v for the file; want ErrUnavailable, and no file", err, absent)
	}
}

func TestReplacedFolderKeepsItsOwnLog(t *testing.T) {
	root := t.TempDir()
	d := newDatabase(t, root)
	must(t, d.inserting("in both")())

	folder, copied := filepath.Dir(d.path), filepath.Join(root, "copy")
	must(t, exec.Command("cp", "-a", folder, copied).Run())
	must(t, d.inserting("in the original")())
	must(t, os.Rename(folder, filepath.Join(root, "moved")))
	must(t, os.Rename(copied, folder))

	if d.files.IsOpen(d.path) {
		t.Error("the copy counts as open")
	}
	must(t, d.files.Open(d.path))
	if d.count("k = ?", "in both") != 1 || d.count("1") != 1 {
		t.Errorf("got %d rows, want the one in the copy's WAL", d.count("1"))
	}
}

func TestLockOutlastsAnotherDescriptor(t *testing.T) {
	d := newDatabase(t, t.TempDir())
	_, err := os.ReadFile(d.path)
	must(t, err)

	other, err := os.OpenFile(d.path, os.O_RDWR, 0)
	must(t, err)
	defer other.Close()

	lock := unix.Flock_t{Type: unix.F_WRLCK}
	must(t, unix.FcntlFlock(other.Fd(), unix.F_OFD_GETLK, &lock))
	if lock.Type == unix.F_UNLCK {
		t.Error("the file is not locked, so another program would delete its WAL")
	}
}

func TestLogShrinksAfterALongRead(t *testing.T) {
	d := newDatabase(t, t.TempDir())
	logSize := func() int64 {
		info, err := os.Stat(d.path + "-wal")
		must(t, err)
		return info.Size()
	}

	reader, err := d.BeginTx(t.Context(), &sql.TxOptions{Isolation: sql.LevelRepeatableRead})
	must(t, err)
	must(t, reader.QueryRow("SELECT COUNT(*) FROM t").Scan(new(int)))
	for i := range 8 {
		d.exec("INSERT INTO t VALUES (?, ?)", fmt.Sprint(i), make([]byte, 1<<20))
	}
	must(t, reader.Rollback())
	grown := logSize()

	must(t, d.inserting("checkpoints")())
	must(t, d.inserting("restarts the log")())
	if grown <= logReserve || logSize() != logReserve {
		t.Errorf("got a WAL of %d bytes during the read and %d after it, want it to return to %d", grown, logSize(), logReserve)
	}
}

// fillDisk takes what is free in dir, as another program would.
func fillDisk(t *testing.T, dir string) {
	filler, err := os.OpenFile(filepath.Join(dir, "filler"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	must(t, err)
	defer filler.Close()

	for err == nil {
		_, err = filler.Write(make([]byte, pageSize))
	}
}

func TestFullDiskTakesDeletes(t *testing.T) {
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=16m"); err != nil {
		t.Skipf("a small disk needs root: %v", err)
	}
	t.Cleanup(func() { syscall.Unmount(dir, syscall.MNT_DETACH) })

	d := newDatabase(t, dir)
	put := func(i int) error {
		_, err := d.Exec("INSERT INTO t VALUES (?, ?)", fmt.Sprint(i), make([]byte, 50_000))
		return err
	}

	stored := 0
	for put(stored) == nil {
		stored++
	}
	fillDisk(t, dir)
	if err := put(stored); !errors.Is(err, wire.ErrDiskFull) || d.count("1") != stored || stored < 100 {
		t.Fatalf("got %v and %d of %d rows, want ErrDiskFull and all of at least 100", err, d.count("1"), stored)
	}

	// These pass through the WAL several times.
	for range 3 {
		for i := range stored - 1 {
			d.exec("DELETE FROM t WHERE k = ?", fmt.Sprint(i))
		}
		fillDisk(t, dir)
		for i := range stored - 1 {
			must(t, put(i))
		}
	}
	must(t, d.files.slotOf(d.path).Check(t.Context()))
}
