package copies

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func tableOn(a *agenttest.Agent, table string) string {
	return filepath.Join(memberDir(a), "data", "framedb", table+".ibd")
}

// flipped returns a text with one other bit.
func flipped(text string) []byte { return append([]byte{text[0] ^ 1}, text[1:]...) }

// flipBit damages each page of a member's table that has a text, once its server has written one.
func (s *site) flipBit(a *agenttest.Agent, table, text string) {
	s.t.Helper()
	var content []byte
	testkit.Until(s.t, "the page is on the disk", testkit.Holds(func() bool {
		content, _ = os.ReadFile(tableOn(a, table))
		return bytes.Contains(content, []byte(text))
	}))

	file, err := os.OpenFile(tableOn(a, table), os.O_WRONLY, 0)
	agenttest.Must(s.t, err)
	defer file.Close()

	for at := bytes.Index(content, []byte(text)); at >= 0; at = bytes.Index(content, []byte(text)) {
		content[at] ^= 1
		_, err := file.WriteAt(content[at:at+1], int64(at))
		agenttest.Must(s.t, err)
	}
	agenttest.Must(s.t, file.Sync())
}

// awaitHealed returns when all members are complete, and none has the flipped text or a former database.
func (s *site) awaitHealed(table, text string) {
	s.t.Helper()
	err := testkit.Try(patience, func() error {
		for _, a := range s.Agents {
			content, err := os.ReadFile(tableOn(a, table))
			former, _ := filepath.Glob(filepath.Join(memberDir(a), "data.*"))
			if err != nil || bytes.Contains(content, flipped(text)) || len(former) > 0 {
				return fmt.Errorf("%s: got the flipped bit, the former databases %v, or %v", a.Name, former, err)
			}
		}
		return nil
	})
	if err != nil {
		info, _ := s.any().Execute(s.t.Context(), "storage", "info", instance)
		s.t.Fatalf("%v\n%s\n%s", err, info, s.serverLogs())
	}
	s.awaitComplete(3)
}

func TestBucketHealsDamagedPagesAndHandsOnNone(t *testing.T) {
	t.Parallel()
	const name, content = "a-name-on-a-bad-page", "bytes-on-a-bad-page"

	// The further objects push the first one out of the servers' memory.
	s := newBucketSite(t)
	s.createBucket("--copies 3")
	for _, m := range s.awaitComplete(3).Members {
		db := s.connect(m.Address, false)
		_, err := db.ExecContext(t.Context(), "SET GLOBAL innodb_buffer_pool_size = 8 << 20")
		agenttest.Must(t, errors.Join(err, db.Close()))
	}

	filler := strings.Repeat("x", 50_000)
	store := s.open()
	put := func(key objects.Key, value string) {
		_, err := store.Put(t.Context(), key, strings.NewReader(value), objects.PutOptions{})
		agenttest.Must(t, err)
		s.ledger[key] = value
	}
	put(name, filler+content+filler)
	for i := range 150 {
		put(objects.Key(fmt.Sprint("filler-", i)), filler+filler)
	}

	// A read finds the page of the active member, and waits for another.
	first, _ := s.roles()
	s.flipBit(first, "data_table", content)
	s.checkObjects(first)
	s.awaitHealed("data_table", content)

	// The first choice as a donor finds its own page.
	_, standbys := s.roles()
	donor := standbys[0]
	if donor == first {
		donor = standbys[1]
	}
	s.flipBit(donor, "framedb_objects", name)
	first.Framedb(fmt.Sprintf("bucket move %s --from %s --to %[2]s --wait 5m", instance, first.Name), 0)
	s.awaitHealed("framedb_objects", name)

	// A check finds what no read meets: a page of the index by_expiry, where a name follows InnoDB's form of 0.
	const indexEntry = "\x80\x00\x00\x00\x00\x00\x00\x00" + name
	active, _ := s.roles()
	s.flipBit(active, "framedb_objects", indexEntry)
	active.Framedb("bucket check "+instance, 0, instance+" on "+string(active.Name)+": replacing 1 bad file")
	s.awaitHealed("framedb_objects", indexEntry)

	s.checkObjects(active)
	s.checkMembers(3)
}
