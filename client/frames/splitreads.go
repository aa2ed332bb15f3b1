package frames

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redismaster"
	"github.com/framedb/framedb/internal/memory/resp"
)

// batchBytes bounds the reply to an MGET of several keys. Redis builds the whole reply
// before sending it and counts it as used memory. Above maxmemory, it would refuse writes
// or evict frames.
const batchBytes = 1 << 20

// maxKinds limits the cache of lengths to about 100 KB.
const maxKinds = 1000

// lengths estimates the value length for each source and size.
type lengths struct {
	mu    sync.RWMutex
	kinds map[kind]*atomic.Int64
}

// kind identifies frames that usually have similar lengths.
type kind struct{ source, size string }

func kindOf(key string) kind {
	source, rest, _ := strings.Cut(key, "?")
	if strings.HasPrefix(source, wire.CountPrefix) {
		return kind{size: "ref"} // a count
	}
	return kind{source, rest[strings.LastIndexByte(rest, '_')+1:]}
}

// estimate returns the estimate for a kind, which is 0 if unknown.
func (l *lengths) estimate(k kind) *atomic.Int64 {
	l.mu.RLock()
	n := l.kinds[k]
	l.mu.RUnlock()
	if n != nil {
		return n
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if n = l.kinds[k]; n != nil {
		return n
	}
	if l.kinds == nil || len(l.kinds) >= maxKinds {
		l.kinds = map[kind]*atomic.Int64{}
	}
	n = new(atomic.Int64)
	l.kinds[kind{strings.Clone(k.source), strings.Clone(k.size)}] = n
	return n
}

// walk calls f for each key with the estimate of its kind, until f returns false.
func (l *lengths) walk(keys []string, f func(i int, estimate *atomic.Int64) bool) {
	var last kind
	var estimate *atomic.Int64
	for i, key := range keys {
		if k := kindOf(key); i == 0 || k != last {
			last, estimate = k, l.estimate(k)
		}
		if !f(i, estimate) {
			return
		}
	}
}

// update updates the estimates. They rise immediately and fall slowly.
func (l *lengths) update(keys []string, frames []Frame) {
	l.walk(keys, func(i int, estimate *atomic.Int64) bool {
		if n, current := int64(len(frames[i].Data)), estimate.Load(); n > current {
			estimate.Store(n)
		} else if n > 0 {
			estimate.Store(current - (current-n)/16)
		}
		return true
	})
}

// small reports whether the values are known to be small enough for one answer.
func (l *lengths) small(keys []string) bool {
	sum, known := int64(0), true
	l.walk(keys, func(_ int, estimate *atomic.Int64) bool {
		n := estimate.Load()
		sum += n
		known = n > 0 && sum <= batchBytes
		return known
	})
	return known
}

// splitReads splits the next keys into MGETs of at most batchBytes, or of one larger value,
// and returns the number of keys in each. It queries the lengths unless the values are
// known to be small.
func (c *Cluster) splitReads(ctx context.Context, cn *redismaster.Conn, keys []string) ([]int, error) {
	keys = keys[:min(len(keys), keyBatch)]
	if len(keys) == 1 || c.cached().lengths.small(keys) {
		return []int{len(keys)}, nil
	}
	for _, key := range keys {
		cn.Command("STRLEN", key)
	}
	end := cn.Within(ctx, redismaster.StallTimeout)
	replies, err := cn.Replies(len(keys))
	if !end() {
		cn.Broken = true
		if err == nil {
			err = ctx.Err()
		}
	}
	if err != nil && resp.CodeOf(err) != "WRONGTYPE" { // MGET reports other types as missing
		return nil, err
	}
	splitReads, sum := []int{0}, int64(0)
	for i := range keys {
		n, _ := replies[i].(int64)
		if sum += n; sum > batchBytes && i > 0 {
			splitReads, sum = append(splitReads, 0), n
		}
		splitReads[len(splitReads)-1]++
	}
	return splitReads, nil
}
