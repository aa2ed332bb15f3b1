package sqlitedb

import (
	"errors"
	"os"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func (d *database) wantSuspensions(want ...bool) {
	d.t.Helper()
	for i := range want {
		if got, err := d.files.Suspend(d.path); got != want[i] || err != nil {
			d.t.Fatalf("call %d: got %v and %v, want %v", i, got, err, want[i])
		}
	}
}

func TestSuspendedFileResumesWithItsNextStatement(t *testing.T) {
	d := newDatabase(t, t.TempDir())
	tx := d.holdTurn()
	d.wantSuspensions(false, false)
	must(t, tx.Commit())
	d.wantSuspensions(true, false)

	if _, err := os.Stat(d.path + "-wal"); err == nil || !d.files.IsOpen(d.path) {
		t.Errorf("got %v for the WAL, want an open file without one", err)
	}

	before, _ := d.files.UnchangedSince(d.path)
	d.count("k = ?", "new")
	if since, isSound := d.files.UnchangedSince(d.path); since != before || !isSound {
		t.Errorf("got %v and %v after a read, want %v", since, isSound, before)
	}

	d.wantSuspensions(false, true)
	must(t, d.inserting("new")())
	if since, _ := d.files.UnchangedSince(d.path); !since.After(before) || d.count("k = ?", "new") != 1 {
		t.Errorf("got %v after a write, want a later time and its row", since)
	}
}

func TestSuspendedFileDoesNotResumeAsAnother(t *testing.T) {
	d := newDatabase(t, t.TempDir())
	d.wantSuspensions(false, true)
	must(t, os.Rename(withContent(t, filled(t)).path, d.path))

	if err := d.inserting("new")(); !errors.Is(err, wire.ErrUnavailable) {
		t.Errorf("got %v, want ErrUnavailable", err)
	}
	if _, isSound := d.files.UnchangedSince(d.path); isSound {
		t.Error("the file counts as sound, so nobody would open it again")
	}
}
