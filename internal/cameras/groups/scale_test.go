package groups

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// BenchmarkScale reports what a frame that waits for ten groups costs Redis. Growth is linear
// if the figures stay the same from row to row. Run it with -benchtime 1x.
func BenchmarkScale(b *testing.B) {
	for _, size := range [][2]int{{10, 10_000}, {100, 100_000}, {1000, 100_000}, {1000, 1_000_000}} {
		b.Run(fmt.Sprintf("sources=%d/frames=%d", size[0], size[1]), func(b *testing.B) {
			for b.Loop() {
				measureScale(b, size[0], size[1])
			}
			b.ReportMetric(0, "ns/op")
		})
	}
}

func measureScale(b *testing.B, sourceCount, frameCount int) {
	const groups, step, sample = 10, 100, 5000
	var sources []wire.SourceID
	for i := range sourceCount {
		sources = append(sources, wire.SourceID(fmt.Sprintf("cam-%04d", i)))
	}
	fixture, ctx := newFixture(b, sources...), b.Context()
	var consumers []*Consumer
	for i := range groups {
		c := fixture.join(wire.Consume{Sources: []string{"cam-*"}, Group: wire.GroupName(fmt.Sprint("g", i)), KeepLast: groupstore.MaxKeepLast})
		defer c.Close(false)
		consumers = append(consumers, c)
	}
	memory, cpu := fixture.usage()
	for first := 0; first < frameCount; first += step {
		var values []any
		var all []groupstore.Announcement
		for n := first; n < first+step; n++ {
			f := frame(sources[n%sourceCount], n)
			values, all = append(values, f.Data("8x8"), "x", f.Count(), 1), append(all, groupstore.Announcement{Frame: f, Sizes: []string{"8x8"}})
		}
		fixture.must(fixture.rdb.MSet(ctx, values...).Err())
		_, err := clusterpool.Groups(fixture.cluster).Announce(ctx, all)
		fixture.must(err)
	}
	full, written := fixture.usage()
	for _, c := range consumers {
		for range sample / step {
			got, err := c.Take(ctx, Want{Frames: step})
			if fixture.must(err); len(got.List) != step {
				b.Fatalf("%d frames came", len(got.List))
			}
			var ids []string
			for _, f := range got.List {
				ids = append(ids, f.ID)
			}
			got.Release()
			fixture.must(c.End(ctx, ids, nil))
		}
	}
	_, taken := fixture.usage()
	b.ReportMetric((full-memory)/float64(frameCount), "redis-B/frame")
	b.ReportMetric((written-cpu)/float64(frameCount), "redis-µs/write")
	b.ReportMetric((taken-written)/(groups*sample), "redis-µs/delivery")
}

// usage returns Redis' memory in bytes and its processor time in microseconds.
func (fx *fixture) usage() (memory, cpu float64) {
	info := fx.rdb.InfoMap(fx.t.Context(), "memory", "cpu")
	number := func(section, name string) float64 {
		n, err := strconv.ParseFloat(info.Item(section, name), 64)
		fx.must(err)
		return n
	}
	return number("Memory", "used_memory"), 1e6 * (number("CPU", "used_cpu_user") + number("CPU", "used_cpu_sys"))
}
