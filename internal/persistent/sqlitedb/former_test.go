//go:build !race

package sqlitedb_test

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/sqlitedb"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit"
)

func readFile(t *testing.T, path string) []byte {
	t.Helper()
	content, err := os.ReadFile(path)
	noFailure(t, err)
	return content
}

func writeDatabase(t *testing.T, content []byte) (path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "bucket.db")
	noFailure(t, os.WriteFile(path, content, 0o600))
	return path
}

// killedDatabase has all its rows in the WAL.
func killedDatabase(t *testing.T) (path string) {
	return killAfter(t, nil, func(at sqlstore.Server) { fillTables(t, at, salvagedObjects) })
}

// killAfter changes a database with this content, and returns the files that a kill would leave.
func killAfter(t *testing.T, content []byte, change func(sqlstore.Server)) (path string) {
	t.Helper()
	var files sqlitedb.Files
	defer files.CloseAll()

	open, err := openWith(t, &files, content)
	noFailure(t, err)
	change(files.At(open).Server())

	path = writeDatabase(t, readFile(t, open))
	noFailure(t, os.WriteFile(path+"-wal", readFile(t, open+"-wal"), 0o600))
	return path
}

// runForeign runs a statement in a SQLite that knows no checksums, and that checkpoints when it closes.
func runForeign(t *testing.T, path, statement string, args ...any) {
	t.Helper()
	db, err := sql.Open("sqlite", path)
	noFailure(t, err)
	_, err = db.Exec(statement, args...)
	noFailure(t, errors.Join(err, db.Close()))
}

// salvageFile also checks that the file stays as it is, and that no copy is left.
func salvageFile(t *testing.T, path string) (*objects.Store, wire.BucketSalvage) {
	t.Helper()
	before := readFile(t, path)

	former, err := sqlitedb.OpenFormer(t.Context(), path)
	noFailure(t, err)
	store, report := salvageAll(t, former)
	former.Close()

	if !bytes.Equal(readFile(t, path), before) {
		t.Error("the damaged file has changed")
	}
	wantNothingLeft(t, path)
	return store, report
}

func wantNothingLeft(t *testing.T, path string) {
	t.Helper()
	if left, _ := filepath.Glob(filepath.Join(filepath.Dir(path), "*", "*")); len(left) > 0 {
		t.Errorf("got %v, want the copy deleted", left)
	}

	descriptors, _ := filepath.Glob("/proc/self/fd/*")
	for _, descriptor := range descriptors {
		if file, _ := os.Readlink(descriptor); strings.HasPrefix(file, filepath.Dir(path)) {
			t.Errorf("got %s still open, want it closed", file)
		}
	}
}

// wantUnverified expects all objects but the lost ones, and a doubt.
func wantUnverified(t *testing.T, path string, lost ...string) {
	t.Helper()
	store, report := salvageFile(t, path)
	wantIntactOrNamed(t, store, report, salvagedObjects)

	if !slices.Equal(report.FirstLost, lost) || report.Bare > 0 || !strings.Contains(report.Incomplete, "without its checksums") {
		t.Errorf("got %+v, want a doubt, and only %q lost", report, lost)
	}
}

func TestFormerKeepsAllRowsAfterAnotherProgram(t *testing.T) {
	for _, statement := range []string{"SELECT COUNT(*) FROM data_table", "VACUUM", "PRAGMA journal_mode = DELETE"} {
		t.Run(statement, func(t *testing.T) {
			path := killedDatabase(t)
			runForeign(t, path, statement)
			wantUnverified(t, path)
		})
	}
}

// The file has not grown, so its first page is intact, and it can be opened.
func TestFormerKeepsAllRowsAfterAForeignCheckpointOfOnePut(t *testing.T) {
	at, closeAndRead := newSQLite(t, nil)
	fillTables(t, at, salvagedObjects)
	whole := closeAndRead()

	for _, isHidden := range []bool{false, true} {
		path := killAfter(t, whole, func(at sqlstore.Server) {
			noFailure(t, withBackend(t, at, func(b *sqlstore.Backend) error {
				store := objects.New(b)
				if isHidden {
					store = store.Hidden()
				}
				_, err := store.Put(t.Context(), "z", strings.NewReader("z"), objects.PutOptions{})
				return err
			}))
		})

		runForeign(t, path, "SELECT 1 FROM data_table")
		newSQLite(t, readFile(t, path))
		wantUnverified(t, path)
	}
}

func TestFormerWithoutChecksumsNeedsBothTablesToAgree(t *testing.T) {
	path := killedDatabase(t)

	var lost []string
	for i, statement := range []string{
		"UPDATE data_table SET data = zeroblob(100) WHERE key = ?",
		"DELETE FROM data_table WHERE key = ?",
		"DELETE FROM framedb_objects WHERE k = ?",
		"UPDATE framedb_objects SET meta = x'ff' WHERE k = ?",
	} {
		runForeign(t, path, statement, []byte(salvagedKey(i)))
		lost = append(lost, string(salvagedKey(i)))
	}
	wantUnverified(t, path, lost...)

	runForeign(t, path, "DELETE FROM framedb_hidden_objects")
	store, _ := salvageFile(t, path)
	if _, err := store.Hidden().Stat(t.Context(), "part"); !errors.Is(err, wire.ErrNotFound) {
		t.Errorf("got %v, want no hidden object without its metadata", err)
	}
}

func TestFormerWithADamagedHeaderKeepsTheRowsOfItsWAL(t *testing.T) {
	const inMagic, inApplicationID = 3, 69
	for _, offset := range []int{inMagic, inApplicationID} {
		path := killedDatabase(t)
		content := readFile(t, path)
		content[offset] ^= 1
		noFailure(t, os.WriteFile(path, content, 0o600))

		wantUnverified(t, path)
	}
}

func TestFormerKeepsItsChecksumsForRealDamage(t *testing.T) {
	whole := wholeDatabase(t)
	value := func(i int) int { return bytes.Index(whole, salvagedData(i)) }
	sum := objects.SumOf(salvagedData(60))
	metadata := bytes.LastIndex(whole, sum[:])

	for name, offsets := range map[string][]int{
		"one page of metadata":              {metadata},
		"several pages of values":           {value(100), value(140)},
		"a key that differs from its index": {metadata, value(140) - 1},
	} {
		content := append(slices.Clone(whole), make([]byte, pageBytes)...) // as a free page
		for _, offset := range offsets {
			content[offset] ^= 1
		}

		store, report := salvageFile(t, writeDatabase(t, content))
		wantIntactOrNamed(t, store, report, salvagedObjects)
		if strings.Contains(report.Incomplete, "checksums") || report.Lost+report.Bare == 0 {
			t.Errorf("%s: got %+v, want the losses that the checksums show", name, report)
		}
		if want := slices.Contains(offsets, metadata); (report.Bare > 0) != want {
			t.Errorf("%s: got %d objects without their metadata, want some: %t", name, report.Bare, want)
		}
	}
}

func TestFormerThatIsTruncatedLosesOnlyItsEnd(t *testing.T) {
	whole := wholeDatabase(t)
	for _, missing := range []int{1, pageBytes} {
		path := writeDatabase(t, whole[:len(whole)-missing])

		// A killed rebuild has left a part of its copy.
		noFailure(t, os.CopyFS(filepath.Join(filepath.Dir(path), "mended"), os.DirFS(filepath.Dir(killedDatabase(t)))))

		store, report := salvageFile(t, path)
		wantIntactOrNamed(t, store, report, salvagedObjects)
		if report.Incomplete != "" || report.Lost > salvagedObjects/4 {
			t.Errorf("without %d bytes: got %+v, want at most the rows of one page lost", missing, report)
		}
	}
}

// The tables of links and of hidden objects are created late, so they can lie at the end of the file.
func TestFormerKeepsItsFirstRowsWhereverItIsTruncated(t *testing.T) {
	testkit.Slow(t)
	at, closeAndRead := newSQLite(t, wholeDatabase(t))
	fillTables(t, at, 0)
	whole := closeAndRead()

	const kept = 30
	for end := len(whole) - pageBytes; end > bytes.LastIndex(whole, salvagedData(kept)); end -= pageBytes {
		store, report := salvageFile(t, writeDatabase(t, whole[:end]))
		if report.Incomplete == "" {
			wantIntactOrNamed(t, store, report, salvagedObjects)
		}
		if data, _, err := store.ReadAll(t.Context(), salvagedKey(kept), pageBytes); !bytes.Equal(data, salvagedData(kept)) {
			t.Fatalf("with %d of %d bytes: got %v, want the object that they contain", end, len(whole), err)
		}
	}
}

func TestFormerIsGivenUpOnlyForItsOwnDamage(t *testing.T) {
	for _, content := range [][]byte{nil, make([]byte, pageBytes), bytes.Repeat([]byte("x"), 3*pageBytes)} {
		path := writeDatabase(t, content)
		if _, err := sqlitedb.OpenFormer(t.Context(), path); !errors.Is(err, wire.ErrCorrupt) || errors.Is(err, sqlstore.ErrFormerUntried) {
			t.Errorf("%d bytes: got %v, want only ErrCorrupt", len(content), err)
		}
		wantNothingLeft(t, path)
	}

	path := killedDatabase(t)
	runForeign(t, path, "SELECT 1 FROM data_table")
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := sqlitedb.OpenFormer(canceled, path); !errors.Is(err, sqlstore.ErrFormerUntried) {
		t.Errorf("got %v after an interruption, want ErrFormerUntried", err)
	}

	path = writeDatabase(t, wholeDatabase(t)[:pageBytes])
	noFailure(t, os.Mkdir(path+"-wal", 0o700))
	if _, err := sqlitedb.OpenFormer(t.Context(), path); !errors.Is(err, sqlstore.ErrFormerUntried) {
		t.Errorf("got %v without a copy, want ErrFormerUntried", err)
	}
}

func TestFormerThatAnotherProgramHasLockedIsNotGivenUp(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	path := writeDatabase(t, wholeDatabase(t))

	other, err := sql.Open("sqlite", path)
	noFailure(t, err)
	defer other.Close()
	_, err = other.Exec("PRAGMA locking_mode = EXCLUSIVE; SELECT 1 FROM data_table")
	noFailure(t, err)

	if _, err := sqlitedb.OpenFormer(t.Context(), path); !errors.Is(err, sqlstore.ErrFormerUntried) {
		t.Errorf("got %v, want ErrFormerUntried", err)
	}
}
