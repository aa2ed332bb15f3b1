package main

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/framedb/framedb/internal/lib/retry"
)

const (
	// segmentSize is ten seconds of video at 4 Mbit/s.
	segmentSize = 5_000_000
	partSize    = 8 << 20
	// largeRounds limits the rounds with large objects, each of which takes half a minute.
	largeRounds = 3
	// s3Stored is how many bytes the puts of one small size store before they reuse keys.
	s3Stored = 64 << 20
)

// s3Sizes says how much the group s3 stores.
type s3Sizes struct {
	large, multipart, upload int // bytes
	segments, listed         int // objects
}

func (b *bench) s3Sizes() s3Sizes {
	if b.small {
		return s3Sizes{large: 16 << 20, multipart: 2 * partSize, upload: 32 << 20, segments: 2, listed: 50}
	}
	return s3Sizes{large: 256 << 20, multipart: 64 << 20, upload: 2 << 30, segments: 16, listed: 1000}
}

// s3Comparison runs the same calls on FrameDB and its peers.
// The ratios are against MinIO, and the goals are for a bucket.
type s3Comparison struct {
	*bench
	s3Sizes
	instance, bucket, cluster *s3System
	minio, seaweed            *s3System
}

// measureS3 compares the processor time and the disk usage of S3 calls with MinIO and SeaweedFS.
func measureS3(b *bench) {
	sizes := b.s3Sizes()
	if name := "S3: growth of the agent's memory for an upload of " + sizeName(sizes.upload); !b.skips(name) {
		check(b.try(func(b *bench) {
			b.report(name+", bucket", b.startBucket().uploadLarge(sizes.upload), "MiB", goal{upper: 256}, "8 MiB parts, 10 at a time")
		}))
	}

	for _, program := range []string{"weed", "minio"} {
		if _, err := exec.LookPath(program); err != nil {
			fmt.Fprintf(os.Stderr, "bench: skipping the comparisons of S3: %s is not in PATH; conda-forge has the packages seaweedfs and minio-server\n", program)
			return
		}
	}

	c := &s3Comparison{bench: b, s3Sizes: sizes}
	seaweed, awaitSeaweed := b.startSeaweed() // it needs longest
	c.instance, c.bucket, c.cluster, c.minio, c.seaweed = b.startInstance(), b.startBucket(), b.startS3Cluster(), b.startMinIO(), seaweed
	awaitSeaweed()

	c.checkSynced()
	c.compareLarge()
	c.compareSmall()
	c.compareOnDisk()
}

// onDisk returns the systems that keep objects on disk.
func (c *s3Comparison) onDisk() []*s3System {
	return []*s3System{c.instance, c.bucket, c.minio, c.seaweed}
}

// checkSynced ends the comparison if a system acknowledges a put that is not on its disk.
func (c *s3Comparison) checkSynced() {
	for _, s := range c.onDisk() {
		s.syncFiles()
		check(s.put("synced", newData(segmentSize)))

		unsynced, err := s.unsynced()
		if err != nil {
			fmt.Fprintf(os.Stderr, "bench: cannot check that %s syncs, which needs Linux 6.5: %v\n", s.name, err)
		} else if unsynced > segmentSize/10 {
			check(fmt.Errorf("%s has acknowledged a put of 5 MB while %d bytes are not on the disk", s.name, unsynced))
		}
	}
}

// largeKind is a way to store large objects.
type largeKind struct {
	label            string
	size, count      int // of the objects in one round
	put              func(s *s3System, key string, data []byte) error
	putGoal, getGoal float64 // the gets of a kind without getGoal only check its size
	written          string  // the figure of written bytes to which it adds
}

// compareLarge gives each object a new key, so that it can also compare what reaches the disk.
func (c *s3Comparison) compareLarge() {
	const single, inParts = "puts", "multipart puts"
	kinds := []largeKind{
		{"5 MB", segmentSize, c.segments, (*s3System).put, 1.3, 1.3, single},
		{sizeName(c.large), c.large, 1, (*s3System).put, 1.3, 1, single},
		{sizeName(c.multipart) + " in parts", c.multipart, 1, (*s3System).putParts, 1.3, 0, inParts},
	}
	kinds = slices.DeleteFunc(kinds, func(k largeKind) bool { return c.skips("S3: put "+k.label) && c.skips("S3: get "+k.label) })
	if len(kinds) == 0 {
		return
	}

	empty := map[*s3System]float64{}
	for _, s := range c.onDisk() {
		empty[s] = s.diskUsage()
	}
	for _, kind := range kinds {
		c.compareKind(kind)
	}

	for _, figure := range []struct {
		name string
		goal float64
	}{{single, 1.2}, {inParts, 2.2}} {
		if c.bucket.accepted[figure.name] > 0 {
			c.reportFactor("bytes written for a byte, "+figure.name, figure.goal, func(s *s3System) float64 {
				return s.written[figure.name] / s.accepted[figure.name]
			})
		}
	}

	left := c.deleteHalf(kinds)
	retry.Sleep(c.ctx, 7*time.Second) // one quick sweep
	if left > 0 {
		c.reportFactor("disk for a stored byte, 7 s after deleting half", 1.2, func(s *s3System) float64 { return (s.diskUsage() - empty[s]) / left })
	}
}

func (k largeKind) key(i int) string {
	return fmt.Sprint("large/", strings.ReplaceAll(k.label, " ", "-"), "/", i)
}

func (c *s3Comparison) compareKind(k largeKind) {
	data, systems := newData(k.size), c.onDisk()
	puts, gets := costs{}, costs{}
	gib := float64(k.count*k.size) / (1 << 30)

	for round := range min(c.rounds, largeRounds) {
		for turn := range systems {
			s := systems[(round+turn)%len(systems)]
			before := s.bytesWritten()
			puts[s] = append(puts[s], s.processorTime(func() {
				for i := range k.count {
					check(k.put(s, k.key(round*k.count+i), data))
				}
				s.awaitIdleDisk()
			})/gib)
			s.written[k.written] += s.bytesWritten() - before
			s.accepted[k.written] += float64(k.count * k.size)

			gets[s] = append(gets[s], s.processorTime(func() {
				for i := range k.count {
					check(s.get(k.key(round*k.count+i), "", k.size))
				}
			})/gib)
		}
	}

	c.reportCosts("put "+k.label, puts, k.putGoal, "%.1f s/GiB")
	if k.getGoal > 0 {
		c.reportCosts("get "+k.label, gets, k.getGoal, "%.1f s/GiB")
	}
}

// deleteHalf deletes every second large object, and returns the bytes that each system still stores.
func (c *s3Comparison) deleteHalf(kinds []largeKind) (left float64) {
	odd := false
	for _, k := range kinds {
		for i := range k.count * min(c.rounds, largeRounds) {
			odd = !odd
			if !odd {
				left += float64(k.size)
				continue
			}
			for _, s := range c.onDisk() {
				check(s.delete(k.key(i)))
			}
		}
	}
	return left
}

func (c *s3Comparison) compareSmall() {
	c.compareCalls("get 64 KiB of 5 MB", c.onDisk(), 1, nil, func(s *s3System) error {
		offset := s.next() * 1_234_567 % (segmentSize - 64<<10)
		return s.get("synced", fmt.Sprintf("bytes=%d-%d", offset, offset+64<<10-1), 64<<10)
	})

	all := append(c.onDisk(), c.cluster)
	for _, size := range []int{4 << 10, 100 << 10, 1 << 20} {
		data := newData(size)
		c.compareCalls("put "+sizeName(size), all, 0, nil, func(s *s3System) error {
			return s.put(fmt.Sprint(size, "/", s.next()%(s3Stored/size)), data)
		})
		c.compareCalls("get "+sizeName(size), all, 0, func(s *s3System) { check(s.put("read", data)) }, func(s *s3System) error {
			return s.get("read", "", size)
		})
	}

	fill := func(s *s3System) {
		for i := range c.listed {
			check(s.put(fmt.Sprintf("listed/%04d", i), newData(100)))
		}
	}
	c.compareCalls(fmt.Sprintf("list %d objects", c.listed), all, 0, fill, func(s *s3System) error { return s.list("listed/", c.listed) })
}

// compareCalls repeats a short call for one slot in each round. prepare may be nil, and a
// bucketGoal of 0 is none.
func (c *s3Comparison) compareCalls(label string, systems []*s3System, bucketGoal float64, prepare func(*s3System), call func(*s3System) error) {
	if c.skips("S3: " + label) {
		return
	}
	for _, s := range systems {
		if prepare != nil {
			prepare(s)
		}
		s.awaitIdleDisk()
	}

	measured := costs{}
	for round := range c.rounds + 1 { // the first is the warm-up
		for turn := range systems {
			s, calls := systems[(round+turn)%len(systems)], 0
			seconds := s.processorTime(func() {
				for start := time.Now(); calls < 3 || time.Since(start) < c.slot; calls++ {
					check(call(s))
				}
			})
			if round > 0 {
				measured[s] = append(measured[s], 1e3*seconds/float64(calls))
			}
		}
	}
	c.reportCosts(label, measured, bucketGoal, "%.2f ms")
}

// costs has the processor time of each round.
type costs map[*s3System][]float64

// reportCosts adds a row for each of FrameDB's systems that was measured.
func (c *s3Comparison) reportCosts(label string, measured costs, bucketGoal float64, format string) {
	typical := func(s *s3System) float64 { return median(slices.Clone(measured[s])) }
	for _, s := range []*s3System{c.instance, c.bucket, c.cluster} {
		var ratios []float64
		for round, cost := range measured[s] {
			ratios = append(ratios, cost/measured[c.minio][round])
		}
		if len(ratios) == 0 {
			continue
		}

		ratio, cut := median(ratios), cutOff(len(ratios))
		unit := fmt.Sprintf("× (%.2f-%.2f)", ratios[cut], ratios[len(ratios)-1-cut])
		c.report(fmt.Sprintf("S3: %s, %s, processor time", label, s.name), ratio, unit, c.goalOf(s, bucketGoal), describeEach(format, typical, s, c.minio, c.seaweed))
	}
}

func (c *s3Comparison) reportFactor(label string, bucketGoal float64, value func(*s3System) float64) {
	for _, s := range []*s3System{c.instance, c.bucket} {
		c.report(fmt.Sprintf("S3: %s, %s", label, s.name), value(s), "bytes", c.goalOf(s, bucketGoal), describeEach("%.2f", value, c.minio, c.seaweed))
	}
}

func (c *s3Comparison) goalOf(s *s3System, bucketGoal float64) goal {
	if s != c.bucket {
		return goal{}
	}
	return goal{upper: bucketGoal}
}

func describeEach(format string, value func(*s3System) float64, systems ...*s3System) string {
	var parts []string
	for _, s := range systems {
		parts = append(parts, s.name+": "+fmt.Sprintf(format, value(s)))
	}
	return strings.Join(parts, "; ")
}
