package sqlitedb

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

const filledRows = 40

func keyOf(i int) string { return fmt.Sprintf("key %02d", i) }

// valueOf gives some rows pages of their own.
func valueOf(i int) []byte { return testkit.Noise(keyOf(i), 1+i%10/9*3*pageSize+100) }

// filled returns the bytes of a closed database.
func filled(t testing.TB) []byte {
	d := newDatabase(t, t.TempDir())
	for i := range filledRows {
		d.exec("INSERT INTO t VALUES (?, ?)", keyOf(i), valueOf(i))
	}
	must(t, d.files.CloseAll())

	whole, err := os.ReadFile(d.path)
	must(t, err)
	return whole
}

// readAll fails the test for a wrong row, and returns the first error.
func (d *database) readAll() error {
	if err := d.files.Open(d.path); err != nil {
		return err
	}

	var first error
	for i := range filledRows {
		var got []byte
		err := d.QueryRow("SELECT v FROM t WHERE k = ?", keyOf(i)).Scan(&got)
		if err == nil && !bytes.Equal(got, valueOf(i)) {
			d.t.Errorf("got wrong bytes for %s", keyOf(i))
		}
		if first == nil {
			first = err
		}
	}
	return first
}

func withContent(t testing.TB, content []byte) *database {
	path := filepath.Join(t.TempDir(), "test.db")
	must(t, os.WriteFile(path, content, 0o600))
	return at(t, path)
}

func wantDamage(t *testing.T, what string, content []byte) {
	t.Helper()
	d := withContent(t, content)

	if err := d.readAll(); !errors.Is(err, wire.ErrCorrupt) {
		t.Errorf("%s: got %v from the reads, want ErrCorrupt", what, err)
	}
	if d.files.IsOpen(d.path) {
		if d.files.Damage(d.path) == nil {
			t.Errorf("%s: the damage is not remembered", what)
		}
		if err := d.files.slotOf(d.path).Check(t.Context()); !errors.Is(err, wire.ErrCorrupt) {
			t.Errorf("%s: got %v from the check, want ErrCorrupt", what, err)
		}
	}

	must(t, d.files.CloseAll())
	if after, _ := os.ReadFile(d.path); !bytes.Equal(after, content) {
		t.Errorf("%s: the damaged file was changed", what)
	}
}

func TestPagesThatAreDamagedGiveNoWrongRow(t *testing.T) {
	whole := filled(t)
	intact := withContent(t, whole)
	must(t, intact.readAll())
	must(t, intact.files.slotOf(intact.path).Check(t.Context()))

	for start := 0; start < len(whole); start += pageSize {
		flipped := slices.Clone(whole)
		flipped[start+pageSize-sumSize-5] ^= 1
		wantDamage(t, fmt.Sprint("a bit in the page at ", start), flipped)
	}

	last := len(whole) - pageSize
	wantDamage(t, "a page of zeros", slices.Concat(whole[:last], make([]byte, pageSize)))
	wantDamage(t, "a page in the wrong place", slices.Concat(whole[:last], whole[last-pageSize:last]))
	wantDamage(t, "a short file", whole[:last])
	wantDamage(t, "an empty file", nil)
}

func FuzzDamagedFile(f *testing.F) {
	whole := filled(f)
	for _, offset := range []uint32{0, atPageSize, atVersions, atReserved, atPageCount + 3, atApplicationID, atSchemaTable, pageSize} {
		f.Add(offset, byte(8))
	}

	f.Fuzz(func(t *testing.T, offset uint32, mask byte) {
		changed := slices.Clone(whole)
		changed[int(offset)%len(changed)] ^= max(mask, 1)
		wantDamage(t, fmt.Sprint("the byte at ", offset), changed)
	})
}
