//go:build !race

package sqlitedb_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/sqlitedb"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit"
)

const (
	salvagedObjects = 150
	pageBytes       = 4096
)

func noFailure(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func salvagedKey(i int) objects.Key { return objects.Key(fmt.Sprintf("results/a-job/ü/%064d", i*7)) }

// salvagedData gives one object pages of its own.
func salvagedData(i int) []byte {
	if i == 70 {
		return testkit.Noise("long", 2*pageBytes)
	}
	return testkit.Noise(fmt.Sprint(i), 100)
}

func salvagedBucket() *bodies.Bucket {
	return &bodies.Bucket{ID: "corpus", Identity: "0123456789abcdef", Creating: true}
}

// openWith opens a database with this content, or a new one for nil.
func openWith(t *testing.T, files *sqlitedb.Files, content []byte) (path string, err error) {
	path = filepath.Join(t.TempDir(), "bucket.db")
	if content == nil {
		noFailure(t, sqlitedb.Create(path))
	} else {
		noFailure(t, os.WriteFile(path, content, 0o600))
	}
	return path, files.Open(path)
}

func wholeDatabase(t *testing.T) []byte {
	var files sqlitedb.Files
	path, err := openWith(t, &files, nil)
	noFailure(t, err)
	backend, err := sqlstore.OpenServer(t.Context(), files.At(path).Server(), sqlstore.Config{Bucket: salvagedBucket()})
	noFailure(t, err)

	swaps := make([]bodies.SmallSwap, salvagedObjects)
	for i := range swaps {
		swaps[i] = bodies.SmallSwap{Key: salvagedKey(i), Data: salvagedData(i)}
		swaps[i].User = map[string]string{"n": fmt.Sprint(i)}
	}
	noFailure(t, errors.Join(sqlstore.CatalogOf(backend).SwapAll(t.Context(), swaps), backend.Close(), files.CloseAll()))

	content, err := os.ReadFile(path)
	noFailure(t, err)
	return content
}

// salvagePages damages pages, and checks that each object is then intact or reported. It returns nil if
// the file cannot be opened.
func salvagePages(t *testing.T, whole []byte, pages ...int) *wire.BucketSalvage {
	var files sqlitedb.Files
	defer files.CloseAll()

	content := slices.Clone(whole)
	for _, page := range pages {
		content[page*pageBytes+200] ^= 1
	}
	former, err := openWith(t, &files, content)
	if err != nil {
		return nil
	}

	fresh, err := openWith(t, &files, nil)
	noFailure(t, err)
	at, cfg := files.At(fresh).Server(), sqlstore.Config{Bucket: salvagedBucket()}
	rebuilder, err := sqlstore.OpenRebuilder(t.Context(), at, cfg)
	noFailure(t, err)
	report, err := rebuilder.Salvage(t.Context(), sqlstore.Former{Server: files.At(former).Server()}, func(int64) {})
	noFailure(t, errors.Join(err, rebuilder.Finish(t.Context()), rebuilder.Close()))

	backend, err := sqlstore.OpenServer(t.Context(), at, cfg)
	noFailure(t, err)
	defer backend.Close()

	for i := range salvagedObjects {
		key := salvagedKey(i)
		data, info, err := objects.New(backend).ReadAll(t.Context(), key, 1<<20)

		switch isLost := slices.Contains(report.FirstLost, string(key)); {
		case errors.Is(err, wire.ErrNotFound) && (isLost || report.Incomplete != ""):
		case err != nil || isLost || !bytes.Equal(data, salvagedData(i)):
			t.Fatalf("pages %v: got %d bytes of %s and %v, want it intact or reported in %+v", pages, len(data), key, err, report)
		case info.User["n"] != fmt.Sprint(i) && !(bodies.IsBare(info) && slices.Contains(report.FirstBare, string(key))):
			t.Fatalf("pages %v: got the metadata %v of %s, want it intact or reported", pages, info.User, key)
		}
	}
	return &report
}

func TestSalvageKeepsOrNamesEachObjectWhicheverPageIsDamaged(t *testing.T) {
	testkit.Slow(t)
	whole := wholeDatabase(t)

	var ofRows, ofMetas []int // the leaves of the two tables
	for page := range len(whole) / pageBytes {
		report := salvagePages(t, whole, page)
		switch {
		case report == nil || report.Incomplete != "":
			if page > 2 { // the first pages have the schema
				t.Errorf("page %d: got %+v, want each loss named", page, report)
			}
		case report.Lost > 1 && report.Lost < salvagedObjects/4:
			ofRows = append(ofRows, page)
		case report.Bare > 1 && report.Bare < salvagedObjects/4:
			ofMetas = append(ofMetas, page)
		}
	}
	if len(ofRows) < 5 || len(ofMetas) < 5 {
		t.Fatalf("got the pages %v and %v, want several in each table that cost only their own rows", ofRows, ofMetas)
	}

	// The rows between the damaged pages are in no part of either table that a plain scan reaches.
	report := salvagePages(t, whole, ofRows[0], ofRows[len(ofRows)-1], ofMetas[0], ofMetas[len(ofMetas)-1])
	if report.Incomplete == "" || report.Objects < salvagedObjects/2 {
		t.Errorf("got %+v, want most objects, and a warning that further keys may be lost", report)
	}
}
