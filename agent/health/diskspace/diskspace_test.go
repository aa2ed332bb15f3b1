package diskspace

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/internal/lib/freespace"
	"github.com/framedb/framedb/internal/test/testkit"
)

const percent = 1 << 30 // of the imagined disk

func TestLimitGivesFrameDBItsShareAndNeverLessThanTheLowest(t *testing.T) {
	onKubernetes := Minimum{Bytes: 20 * percent, Lowest: 16 * percent}

	for others := int64(0); others <= 100; others++ {
		for own := int64(0); own <= 100-others; own++ {
			free := 100 - others - own
			u := &usage{Space: freespace.Space{Size: 100 * percent, Free: free * percent}, bytes: [kinds]int64{Objects: own * percent}}
			d := &Disk{usage: u}

			minFree, _ := d.Limit(onKubernetes)
			if mayWrite, want := u.Free > minFree, free > 20 || (free > 16 && own < 10); mayWrite != want {
				t.Fatalf("others %d %%, own %d %%: got the minimum %d %%, want that writing is %v", others, own, minFree/percent, want)
			}
			if got, _ := d.Limit(Minimum{Bytes: 21 * percent}); got != 21*percent {
				t.Fatalf("got %d, want the setting", got)
			}
		}
	}
}

// With the higher minimum, each start of an agent would delete the oldest video that waits.
func TestLimitIsTheLowestUntilTheFirstCount(t *testing.T) {
	var d Disk
	if got, _ := d.Limit(Minimum{Bytes: 20 * percent, Lowest: 16 * percent}); got != 16*percent {
		t.Errorf("got %d %%, want 16 %%", got/percent)
	}
}

// fixture has real files on an imagined disk of 64 MiB.
type fixture struct {
	t     *testing.T
	dir   string
	free  int64
	now   time.Time
	meter *Meter
}

func newFixture(t *testing.T) *fixture {
	fx := &fixture{t: t, dir: t.TempDir(), now: time.Unix(1e9, 0)}
	fx.meter = New(Config{
		Dirs:    map[string]Kind{fx.dir + "/bodies": Objects, fx.dir + "/bodies/spool": Waiting, fx.dir + "/missing": State},
		Highest: func(string) int64 { return 12 << 20 },
		Measure: func(string) (freespace.Space, error) { return freespace.Space{Size: 64 << 20, Free: fx.free}, nil },
		Now: func() time.Time {
			fx.now = fx.now.Add(time.Second) // so each count takes one
			return fx.now
		},
	})
	fx.meter.Of(fx.dir + "/bodies")
	return fx
}

func (fx *fixture) write(name string, mebibytes int) {
	path := filepath.Join(fx.dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		fx.t.Fatal(err)
	}
	if err := os.WriteFile(path, testkit.Noise(name, mebibytes<<20), 0o600); err != nil {
		fx.t.Fatal(err)
	}
}

// whyFull looks at the disk after a pause.
func (fx *fixture) whyFull(pause time.Duration, freeMebibytes int64) string {
	fx.now, fx.free = fx.now.Add(pause), freeMebibytes<<20
	fx.meter.Update(fx.t.Context())

	_, why := fx.meter.Of(fx.dir).Limit(Minimum{})
	return why
}

func TestLimitNamesWhatHasFilledTheDisk(t *testing.T) {
	fx := newFixture(t)
	want := func(got, start, end string) {
		t.Helper()
		if !strings.HasPrefix(got, start) || !strings.HasSuffix(got, end) || (start == "" && got != "") {
			t.Errorf("got %q, want %q … %q", got, start, end)
		}
	}

	want(fx.whyFull(0, 30), "", "")
	want(fx.whyFull(0, 10), "other files take 54 MiB of its 64 MiB, and FrameDB only 0 MiB", "images or logs, or enlarge the disk")

	fx.write("bodies/a", 2)
	want(fx.whyFull(0, 8), "", "") // the count is outdated, and rests
	want(fx.whyFull(time.Minute, 8), "other files take 54 MiB of its 64 MiB, and FrameDB only 2 MiB", "delete objects, or enlarge the disk")

	fx.write("bodies/spool/b", 28)
	want(fx.whyFull(time.Minute, 8), "other files take 54 MiB", "") // the free space is the same
	want(fx.whyFull(maxAge, 8), "FrameDB takes 30 MiB of its 64 MiB, with 2 MiB of objects and 28 MiB of frames", "status names, or enlarge the disk")
	want(fx.whyFull(0, 30), "", "")
}

func TestLimitDoesNotCountTheFixedFilesOfADatabaseAsObjects(t *testing.T) {
	fx := newFixture(t)
	for _, name := range []string{"data/ib_logfile0", "data/ibdata1", "data/galera.cache", "data/mysql/help.MAD", "data.era-1.x/framedb/data_table.ibd"} {
		fx.write("bodies/rows/"+name, 6)
	}
	if got := fx.whyFull(0, 10); !strings.Contains(got, "with 0 MiB of objects") || strings.Contains(got, "delete objects") {
		t.Errorf("got %q, want no objects, and no advice to delete any", got)
	}

	fx.write("bodies/rows/data/framedb/data_table.ibd", 2)
	if got := fx.whyFull(maxAge, 8); !strings.Contains(got, "with 2 MiB of objects") {
		t.Errorf("got %q, want the table as objects", got)
	}
}
