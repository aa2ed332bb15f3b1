package ingest

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"testing"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framewrite"
	"github.com/framedb/framedb/internal/memory/redismaster"
	"github.com/framedb/framedb/internal/memory/redisstore"
)

// BenchmarkGrowth ingests, lists and decrements 1,000, 10,000 and 100,000 files,
// frames and objects. The processor time for each must not grow with their number.
func BenchmarkGrowth(b *testing.B) {
	one := picture()
	for name, prepare := range map[string]func(*testing.B, *fixture, int) func() error{
		"files": func(b *testing.B, d *fixture, n int) func() error {
			dir := b.TempDir()
			for i := range n {
				if err := os.WriteFile(filepath.Join(dir, fmt.Sprintf("shot-%d.png", i)), one, 0o600); err != nil {
					b.Fatal(err)
				}
			}
			return d.fetchAll(Input{Kind: InputDirectory, Path: dir}, n)
		},
		"frames": func(b *testing.B, d *fixture, n int) func() error {
			return func() error {
				return d.service.FromImages(b.Context(), source, io.LimitReader(&repeatReader{data: one}, int64(n*len(one))), master, func(r ingest.Result) error {
					if r.Error != nil {
						return r.Error
					}
					return nil
				})
			}
		},
		"elements": func(b *testing.B, d *fixture, n int) func() error {
			part := make([]any, 1000)
			for i := range part {
				part[i] = one
			}
			for range n / len(part) {
				if err := d.rdb().LPush(b.Context(), "q", part...).Err(); err != nil {
					b.Fatal(err)
				}
			}
			return d.fetchAll(Input{Kind: InputList, Cluster: "c1", Key: "q"}, n)
		},
		"list":      listFrames,
		"decrement": decrementCrops,
		"objects":   putAndListObjects,
	} {
		for _, n := range []int{1_000, 10_000, 100_000} {
			b.Run(fmt.Sprintf("%s/%d", name, n), func(b *testing.B) {
				var own, server float64
				for range b.N {
					b.StopTimer()
					d := newFixture(b, nil)
					take := prepare(b, d, n)
					own, server = own-ownSeconds(), server-d.redisSeconds()
					b.StartTimer()
					if err := take(); err != nil {
						b.Fatal(err)
					}
					b.StopTimer()
					own, server = own+ownSeconds(), server+d.redisSeconds()
					if got := d.metric("frames_total"); got > 0 && got != float64(n) {
						b.Fatalf("%v of %d frames were taken", got, n)
					}
					d.stop()
					b.StartTimer()
				}
				b.ReportMetric(own*1e6/float64(b.N*n), "cpu-µs/item")
				b.ReportMetric(server*1e6/float64(b.N*n), "redis-cpu-µs/item")
			})
		}
	}
}

// ownSeconds returns the processor time that this process has used.
func ownSeconds() float64 {
	var usage syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &usage)
	return float64(usage.Utime.Nano()+usage.Stime.Nano()) / 1e9
}

// redisSeconds returns the processor time that the master has used.
func (fx *fixture) redisSeconds() float64 {
	info := fx.rdb().InfoMap(fx.t.Context(), "cpu")
	user, _ := strconv.ParseFloat(info.Item("CPU", "used_cpu_user"), 64)
	system, _ := strconv.ParseFloat(info.Item("CPU", "used_cpu_sys"), 64)
	return user + system
}

// putCrops stores n frames that all differ in size, and returns their decrements.
func putCrops(b *testing.B, d *fixture, n int) (all []wire.Decrement) {
	for len(all) < n {
		var pairs []frames.Pair
		var sizes []string
		for range 50 {
			key, size := wire.NewFrameKey(source, 0, 0, uint64(len(all))), fmt.Sprintf("%dx8", len(all)+1)
			pairs = append(pairs, frames.Pair{Key: key.Count(), Value: []byte("1")}, frames.Pair{Key: key.Data(size)})
			sizes, all = append(sizes, size), append(all, wire.Decrement{Key: key.Count(), By: 1})
		}
		if err := errors.Join(
			d.cluster.Learn(b.Context(), map[wire.SourceID][]string{source: sizes}),
			framewrite.LearnFrames(b.Context(), (*redismaster.Client)(d.cluster), frames.Lane{Frames: []frames.LaneFrame{{Pairs: pairs}}}),
			d.cluster.Put(b.Context(), pairs, frames.PutOptions{}),
		); err != nil {
			b.Fatal(err)
		}
	}
	return all
}

func listFrames(b *testing.B, d *fixture, n int) func() error {
	putCrops(b, d, n)
	return func() (err error) {
		for cursor := ""; ; {
			if _, cursor, err = d.cluster.List(b.Context(), source, cursor, 250); cursor == "" {
				return err
			}
		}
	}
}

func decrementCrops(b *testing.B, d *fixture, n int) func() error {
	all := putCrops(b, d, n)
	return func() error {
		for batch := range slices.Chunk(all, 1000) {
			if _, err := d.cluster.Decrement(b.Context(), "", batch); err != nil {
				return err
			}
		}
		return nil
	}
}

func putAndListObjects(b *testing.B, d *fixture, n int) func() error {
	return func() (err error) {
		store := objects.New(redisstore.New(redisstore.Config{Master: d.cluster}))
		defer store.Close()
		for i := range n {
			if _, err := store.Put(b.Context(), objects.Key(strconv.Itoa(i)), bytes.NewReader([]byte("x")), objects.PutOptions{}); err != nil {
				return err
			}
		}
		for page := (objects.Page{}); ; {
			if page, err = store.List(b.Context(), objects.ListOptions{Cursor: page.Next}); page.Next == "" {
				return err
			}
		}
	}
}

// fetchAll returns a function that fetches n files or elements.
func (fx *fixture) fetchAll(in Input, n int) func() error {
	return func() error {
		one := (&Fetcher{Service: fx.service, Source: source, Input: in, Queues: fx.cluster}).open(fx.service.log)
		defer one.close()
		for n > 0 {
			taken, err := one.fetch(fx.t.Context())
			if err != nil {
				return err
			}
			if n -= taken; taken == 0 {
				one.wait(fx.t.Context())
			}
		}
		return nil
	}
}

// repeatReader gives the same data for ever.
type repeatReader struct {
	data []byte
	rest bytes.Reader
}

func (a *repeatReader) Read(p []byte) (int, error) {
	if a.rest.Len() == 0 {
		a.rest.Reset(a.data)
	}
	return a.rest.Read(p)
}
