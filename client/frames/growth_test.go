package frames_test

import (
	"regexp"
	"strconv"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/frames"
)

// statistic returns the number after a label in Redis' INFO, or 0.
func statistic(t *testing.T, rdb *redis.Client, label string) (n int) {
	if m := regexp.MustCompile(label + `(\d+)`).FindStringSubmatch(rdb.Info(t.Context(), "all").Val()); m != nil {
		n, _ = strconv.Atoi(m[1])
	}
	return n
}

// putNumbered stores frames 0 to n-1 and returns them as a lane.
func putNumbered(t *testing.T, c *frames.Cluster, n int, size func(int) string) (lane frames.Lane) {
	var pairs []string
	for i := range n {
		data := key(i).Data(size(i))
		pairs = append(pairs, key(i).Count(), "1", data, "x")
		lane.Frames = append(lane.Frames, frames.LaneFrame{Pairs: []frames.Pair{{Key: data}}})
	}
	put(t, c, pairs...)
	return lane
}

func oneSize(int) string { return "8x8" }

// listPages reads up to so many pages of ten frames.
func listPages(t *testing.T, c *frames.Cluster, cursor string, pages int) (listed int, next string) {
	t.Helper()
	for range pages {
		page, next, err := c.List(t.Context(), source, cursor, 10)
		if err != nil || len(page) == 0 {
			t.Fatalf("after %d frames: a page of %d, %v", listed, len(page), err)
		}
		if listed, cursor = listed+len(page), next; next == "" {
			break
		}
	}
	return listed, cursor
}

func TestPagingDoesNotScanForEachPage(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	putNumbered(t, c, 400, oneSize) // one SCAN returns all of them
	listed, _ := listPages(t, c, "", 99)
	if scans := statistic(t, rdb, "cmdstat_scan:calls="); listed != 400 || scans != 3 {
		t.Errorf("%d frames in %d scans, want 400 in 3", listed, scans)
	}
}

func TestPagingFollowsChanges(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	putNumbered(t, c, 100, oneSize)
	remove := func(n int) { rdb.Del(t.Context(), key(n).Count(), key(n).Data("8x8")) }
	remove(55)
	listPages(t, c, "", 2) // abandoned
	putFrame(t, c, 55, "1", "8x8")
	if listed, _ := listPages(t, c, "", 99); listed != 100 {
		t.Errorf("a new listing has %d frames, want 100", listed)
	}
	_, cursor := listPages(t, c, "", 2)
	for n := range 50 {
		remove(n)
	}
	_, cursor = listPages(t, c, cursor, 1)
	putFrame(t, c, 100, "1", "8x8")
	if listed, _ := listPages(t, c, cursor, 99); listed != 41 {
		t.Errorf("%d frames are listed, want 60 to 100", listed)
	}
}
