package framecache

import (
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/sharedmem"
)

// demandPeriod is the least time for which a size counts as wanted after a consumer has read it.
// It counts for at most twice as long.
const demandPeriod = 5 * time.Second

// demand records which sizes the consumers of this node read. The zero value is ready for
// concurrent use.
type demand struct {
	mu          sync.Mutex
	now, before map[sharedmem.Question][]string // guarded by mu: the sizes of two periods
	until       time.Time                       // guarded by mu: the end of the current period
}

// record records that a consumer reads these data keys.
func (d *demand) record(cluster wire.ClusterName, keys []string, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.advanceLocked(now)
	for _, key := range keys {
		frame, size, _ := wire.ParseDataKey(key)
		q := sharedmem.Question{Cluster: cluster, Source: frame.Source()}
		if sizes := d.now[q]; len(sizes) < wire.MaxIngestSizes && !slices.Contains(sizes, size) && frames.CheckSizes(size) == nil {
			d.now[q] = append(sizes, size)
		}
	}
}

func (d *demand) sizes(q sharedmem.Question, now time.Time) []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.advanceLocked(now)
	sizes := slices.Concat(d.now[q], d.before[q])
	slices.Sort(sizes)
	return slices.Compact(sizes)
}

func (d *demand) advanceLocked(now time.Time) {
	if now.Before(d.until) {
		return
	}
	d.before, d.now, d.until = d.now, map[sharedmem.Question][]string{}, d.until.Add(demandPeriod)
	if !now.Before(d.until) {
		d.before, d.until = nil, now.Add(demandPeriod)
	}
}
