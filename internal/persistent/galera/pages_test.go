package galera

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"

	"pgregory.net/rapid"
)

const tableName = "db/table.ibd"

func seal(page []byte) {
	binary.BigEndian.PutUint32(page[pageSize-4:], crc32.Checksum(page[:pageSize-4], castagnoli))
}

// newTable returns a file with some pages in use, and an empty one.
func newTable(pages int) []byte {
	table := make([]byte, (pages+1)*pageSize)
	for number := range pages {
		page := table[number*pageSize:][:pageSize]
		binary.BigEndian.PutUint32(page[numberOffset:], uint32(number))
		copy(page[5000:], "rows")
		seal(page)
	}
	return table
}

// fileWith returns a table whose checks make no pauses.
func fileWith(t *testing.T, table []byte) pageFile {
	dir := newDir(t, map[string]string{tableName: string(table)})
	return pageFile{dir.join(dataName), tableName, func(context.Context) bool { return true }}
}

func isDamage(err error) bool { return errors.As(err, new(DamageError)) }

func TestPagesWithAFlippedBitAreNeverHandedOn(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		intact := newTable(3)
		table := slices.Clone(intact)
		bit := rapid.IntRange(0, 8*len(table)-1).Draw(r, "bit")
		table[bit/8] ^= 1 << (bit % 8)

		var sent bytes.Buffer
		err := fileWith(t, table).copy(t.Context(), &sent, bytes.NewReader(table), 0, int64(len(table)))
		if !isDamage(err) || !bytes.HasPrefix(intact, sent.Bytes()) {
			r.Fatalf("got %v after %d bytes, want damage, and only intact bytes", err, sent.Len())
		}
	})
}

func TestPagesThatAreNoDamage(t *testing.T) {
	torn := func(table []byte) { table[2*pageSize+5000] = 0 }
	free := func(table []byte) {
		table[150+24] |= 1 << (2 * 2)
		seal(table)
		torn(table)
	}

	for name, c := range map[string]struct {
		change   func(table []byte)
		isDamage bool
	}{
		"intact":            {func([]byte) {}, false},
		"torn":              {torn, true},
		"torn and free":     {free, false},
		"taken since":       {func(table []byte) { free(table); table[2*pageSize+changeOffset] = 1 }, true},
		"at a wrong place":  {func(table []byte) { copy(table[2*pageSize:], table[pageSize:2*pageSize]) }, true},
		"of another format": {func(table []byte) { copy(table, bytes.Repeat([]byte("x"), len(table))) }, false},
	} {
		table := newTable(3)
		c.change(table)
		if err := fileWith(t, table).check(t.Context(), 0, int64(len(table))); isDamage(err) != c.isDamage || (err != nil) != c.isDamage {
			t.Errorf("%s: got %v, want damage: %v", name, err, c.isDamage)
		}
	}
}

func TestDoublewriteBufferIsNoDamage(t *testing.T) {
	table := newTable(66)
	copy(table[64*pageSize:], table[:pageSize])

	for name, want := range map[string]bool{"ibdata1": false, "ibdata2": true} {
		if err := newDir(t, map[string]string{name: string(table)}).Check(t.Context()); isDamage(err) != want {
			t.Errorf("%s: got %v, want damage: %v", name, err, want)
		}
	}
}

func TestReadErrorIsDamageOnlyIfItComesFromTheDisk(t *testing.T) {
	for cause, want := range map[error]bool{syscall.EIO: true, syscall.ENOMEM: false} {
		if err := fileWith(t, nil).copy(t.Context(), io.Discard, iotest.ErrReader(cause), 0, pageSize); err == nil || isDamage(err) != want {
			t.Errorf("got %v for %v, want damage: %v", err, cause, want)
		}
	}
}

func TestPageThatIsBeingWrittenIsNoDamage(t *testing.T) {
	table := newTable(3)
	f, writes := fileWith(t, table), 0
	write := func(context.Context) bool {
		page := table[2*pageSize:][:pageSize]
		page[5000]++
		if writes++; writes > 3*rereads {
			seal(page)
		}
		return os.WriteFile(f.path(), table, 0o600) == nil
	}

	f.pause = write
	write(t.Context())
	must(t, f.check(t.Context(), 0, int64(len(table))))
}

func TestDonorWithABadPageGivesNoCompleteCopy(t *testing.T) {
	table := newTable(3)
	table[pageSize+5000] ^= 1
	donor, joiner := newDir(t, map[string]string{tableName: string(table)}), newDir(t, map[string]string{ticketName: "own"})

	var archive bytes.Buffer
	if err := donor.writeDatabase(t.Context(), &archive); !isDamage(err) {
		t.Errorf("got %v from the donor, want damage", err)
	}
	if err := joiner.replaceDatabase(&archive); err == nil || filesOf(t, joiner)[ticketName] != "own" {
		t.Errorf("got %v from the joiner, want an error, and its database kept", err)
	}
}

func TestSlowCheckKeepsItsPaceAndReachesEachPage(t *testing.T) {
	table := newTable(9)
	damaged := slices.Clone(table)
	damaged[8*pageSize+5000] ^= 1
	dir := newDir(t, map[string]string{"a.ibd": string(table), "b.ibd": string(damaged)})

	// Each step reads five of the twenty pages.
	for step := 1; step <= 4; step++ {
		if err := dir.CheckShare(t.Context(), 0.2); isDamage(err) != (step == 4) {
			t.Fatalf("step %d: got %v, want damage only in step 4", step, err)
		}
	}
	if got := dir.Damage(); !strings.Contains(got, "page 8 of b.ibd") {
		t.Errorf("got the damage %q, want the page", got)
	}

	must(t, os.WriteFile(dir.join(dataName, "b.ibd"), table, 0o600))
	if err := dir.Check(t.Context()); err != nil || dir.Damage() != "" {
		t.Errorf("got %v and %q after the page was rewritten, want no damage", err, dir.Damage())
	}
}

func TestCheckTakesAnEmptyAriaLogForDamageButNoMissingDirectory(t *testing.T) {
	if err := newDir(t, map[string]string{"aria_log.00000001": ""}).Check(t.Context()); !isDamage(err) {
		t.Errorf("got %v for an empty log, want damage", err)
	}
	if err := Dir(t.TempDir()).Check(t.Context()); err == nil || isDamage(err) {
		t.Errorf("got %v without a database, want another error", err)
	}
}

// Whatever a file has, its check does not panic.
func FuzzPages(f *testing.F) {
	f.Add([]byte{24: 0xff, 0xff})
	f.Add([]byte{7: 1, 24: 0x80, 1})
	f.Fuzz(func(t *testing.T, head []byte) {
		table := newTable(2)
		copy(table[pageSize:], head)

		if err := fileWith(t, table).copy(t.Context(), io.Discard, bytes.NewReader(table), 0, int64(len(table))); err != nil && !isDamage(err) {
			t.Errorf("got %v, want damage or no error", err)
		}
	})
}
