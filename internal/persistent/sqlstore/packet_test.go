//go:build !race

package sqlstore_test

import (
	"bytes"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/sqlitedb"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

// manyRows is a number of objects, and the bytes of each one's key, data and user metadata.
type manyRows struct{ count, key, data, user int }

// The driver sends a value ahead of its statement if that is longer than its share of a packet. So the
// fullest packets have values just below that share, and not the longest values.
func TestStatementsWithManyRowsFitAPacket(t *testing.T) {
	t.Parallel()
	checkManyRows(t, manyRows{count: 1000, key: 64, data: 63}, manyRows{count: 200, key: 162, data: 162})
}

func TestStatementsWithManyRowsFitAPacketAtOtherLengths(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	checkManyRows(t,
		manyRows{count: 1000, key: len("IMG_20260704_000001.jpg"), data: 40},
		manyRows{count: 500, key: 129, data: 64},
		manyRows{count: 256, key: 254, data: 126},
		manyRows{count: 100, key: objects.MaxKey, data: 325},
		manyRows{count: 1000, key: objects.MaxKey, data: 1},
		manyRows{count: 201, key: objects.MaxKey, user: objects.MaxUserBytes - 1},
		manyRows{count: 40, key: objects.MaxKey, data: bodies.MaxInline},
	)
}

func checkManyRows(t *testing.T, cases ...manyRows) {
	server := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0")
	for _, rows := range cases {
		for name, check := range map[string]func(*testing.T, sqlstore.Server){
			"swaps": rows.checkSwaps, "conversion": rows.checkConversion, "rebuild": rows.checkRebuild,
		} {
			t.Run(fmt.Sprint(name, rows), func(t *testing.T) {
				login, err := mysql.ParseDSN(server.Database())
				wantSuccess(t, err)
				check(t, sqlstore.Server{Socket: login.Addr, User: login.User, Database: login.DBName})
			})
		}
	}
}

func corpusConfig() sqlstore.Config {
	return sqlstore.Config{Bucket: &bodies.Bucket{ID: "corpus", Identity: "0123456789abcdef", Creating: true}}
}

func openCorpus(t *testing.T, at sqlstore.Server) bodies.Catalog {
	t.Helper()
	backend, err := sqlstore.OpenServer(t.Context(), at, corpusConfig())
	wantSuccess(t, err)
	t.Cleanup(func() { backend.Close() })
	return sqlstore.CatalogOf(backend)
}

func (r manyRows) keys(initial rune) (keys []objects.Key) {
	for i := range r.count {
		keys = append(keys, objects.Key(fmt.Sprintf("%c%0*d", initial, r.key-1, i)))
	}
	return keys
}

// store fills each object with one letter, and adds a linked file for each. old has the versions to replace.
func (r manyRows) store(t *testing.T, c bodies.Catalog, letter string, old map[objects.Key]bodies.Entry) {
	t.Helper()
	var swaps []bodies.SmallSwap
	var files []bodies.LinkedFile
	for _, key := range r.keys('s') {
		swap := smallSwap(string(key), strings.Repeat(letter, r.data), old[key].Name)
		swap.User = map[string]string{"u": strings.Repeat("u", r.user)}
		swaps = append(swaps, swap)
		files = append(files, bodies.LinkedFile{Key: key, Size: 1 << 62, Modified: -1 << 62, Changed: -1 << 62})
	}

	ctx, links := t.Context(), c.Links()
	wantSuccess(t, c.SwapAll(ctx, swaps), links.Prepare(ctx))
	wantSuccess(t, links.PutFiles(ctx, 1, files), links.PutChanges(ctx, 1, files), links.PutContents(ctx, 1, files))
}

func (r manyRows) wantStored(t *testing.T, c bodies.Catalog, letter string) map[objects.Key]bodies.Entry {
	t.Helper()
	entries, findErr := c.FindAll(t.Context(), r.keys('s'))
	rows, readErr := c.ReadRows(t.Context(), r.keys('s'))
	wantSuccess(t, findErr, readErr)

	for _, key := range r.keys('s') {
		if entries[key].Key != key || !bytes.Equal(rows[key], bytes.Repeat([]byte(letter), r.data)) {
			t.Fatalf("%s: got %+v and %.20q, want %d times %q", key, entries[key], rows[key], r.data, letter)
		}
	}
	return entries
}

func (r manyRows) wantLinked(t *testing.T, c bodies.Catalog, want int) {
	t.Helper()
	if files, err := c.Links().FindFiles(t.Context(), 1, r.keys('s')); err != nil || len(files) != want {
		t.Errorf("got %d linked files and %v, want %d", len(files), err, want)
	}
}

func (r manyRows) inSQLite(t *testing.T) *sqlstore.Embedded {
	t.Helper()
	var files sqlitedb.Files
	path := filepath.Join(t.TempDir(), "corpus.db")
	wantSuccess(t, sqlitedb.Create(path), files.Open(path))
	t.Cleanup(func() { _ = files.CloseAll() })

	r.store(t, openCorpus(t, files.At(path).Server()), "a", nil)
	return files.At(path)
}

func (r manyRows) checkSwaps(t *testing.T, at sqlstore.Server) {
	c := openCorpus(t, at)
	r.store(t, c, "a", nil)
	r.store(t, c, "b", r.wantStored(t, c, "a"))
	r.wantStored(t, c, "b")

	r.wantLinked(t, c, r.count)
	wantSuccess(t, c.Links().DeleteFiles(t.Context(), 1, r.keys('s')))
	r.wantLinked(t, c, 0)
}

func (r manyRows) checkConversion(t *testing.T, at sqlstore.Server) {
	wantSuccess(t, sqlstore.Convert(t.Context(), r.inSQLite(t), at, func(int64) {}))

	c := openCorpus(t, at)
	r.wantStored(t, c, "a")
	r.wantLinked(t, c, r.count)

	// The listing and the sweep choose their own numbers of keys.
	backend, err := sqlstore.OpenServer(t.Context(), at, corpusConfig())
	wantSuccess(t, err)
	defer backend.Close()

	page, err := objects.New(backend).List(t.Context(), objects.ListOptions{Limit: objects.MaxPage})
	if err != nil || len(page.Objects) != r.count {
		t.Errorf("got %d listed objects and %v, want %d", len(page.Objects), err, r.count)
	}
	_, err = backend.Sweep(t.Context(), objects.SweepAges{})
	wantSuccess(t, err)
}

func (r manyRows) checkRebuild(t *testing.T, at sqlstore.Server) {
	rebuilder, err := sqlstore.OpenRebuilder(t.Context(), at, corpusConfig())
	wantSuccess(t, err)
	defer rebuilder.Close()

	// The second call finds each key taken.
	large := r.keys('l')
	for range 2 {
		wantSuccess(t, rebuilder.Add(t.Context(), sqlstore.NewRecords(large)))
	}
	_, err = rebuilder.Salvage(t.Context(), sqlstore.Former{Server: r.inSQLite(t).Server()}, func(int64) {})
	wantSuccess(t, err, rebuilder.Finish(t.Context()))

	c := openCorpus(t, at)
	r.wantStored(t, c, "a")
	if found, err := c.FindAll(t.Context(), large); err != nil || len(found) != r.count {
		t.Errorf("got %d large objects and %v, want %d", len(found), err, r.count)
	}
}
