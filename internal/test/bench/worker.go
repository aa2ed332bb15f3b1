package main

import (
	"bufio"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"syscall"
	"time"
	"unsafe"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
)

// system is a way to bring frames to groups.
type system interface {
	write(data []byte)
	// consume joins a group and calls ready. It then calls f for each frame until f returns false.
	consume(group string, ready func(), f func(data []byte) bool)
}

// runWorker is a writer or a consumer. Its argument is a role.
func runWorker(b *bench) {
	var r role
	check(json.Unmarshal([]byte(os.Args[1]), &r))
	var s system
	if r.System == "FrameDB" {
		db := must(client.Open(b.ctx, configFor(&agent{socket: r.Address})))
		b.cleanup(db.Close)
		s = &frameDB{bench: b, role: r, db: db}
	} else {
		s = streams{b, r, redis.NewClient(&redis.Options{Network: "unix", Addr: r.Address, ReadTimeout: -1})}
	}
	if r.Group < 0 {
		serveOrders(s, r)
		return
	}
	reports := os.NewFile(3, "reports")
	report := func() {
		must(reports.Write(binary.NativeEndian.AppendUint64(binary.NativeEndian.AppendUint64(nil, uint64(r.Group)), uint64(monotonic()))))
	}
	s.consume(fmt.Sprint("group-", r.Group), report, func(data []byte) bool {
		if len(data) > 1 {
			check(verify(data, r.Size))
			report()
		}
		return len(data) > 1
	})
}

// pollable opens a descriptor for the runtime's poller. A thread that blocks in read keeps the
// runtime's monitor busy, which would be measured.
func pollable(fd int) *os.File {
	check(syscall.SetNonblock(fd, true))
	return os.NewFile(uintptr(fd), "pipe")
}

func serveOrders(s system, r role) {
	reports, data := bufio.NewReader(pollable(3)), newData(r.Size)
	inFlight := slices.Repeat([]int{1}, r.Groups) // the first report says that a consumer is ready
	await := func(limit int) (times []time.Duration) {
		var report [16]byte
		for slices.Max(inFlight) > limit {
			must(io.ReadFull(reports, report[:]))
			inFlight[binary.NativeEndian.Uint64(report[:])]--
			times = append(times, time.Duration(binary.NativeEndian.Uint64(report[8:])))
		}
		return times
	}
	await(0)
	orders := json.NewDecoder(pollable(syscall.Stdin))
	for o := new(order); orders.Decode(o) == nil; {
		var result outcome
		begin := monotonic()
		for ; result.Frames == 0 || monotonic()-begin < o.For; result.Frames++ {
			start := monotonic()
			s.write(data)
			for g := range inFlight {
				inFlight[g]++
			}
			time.Sleep(start + o.Interval - monotonic()) // before the reports, which would wake the writer
			for _, at := range await(o.Window - 1) {
				if o.Interval > 0 {
					result.Delays = append(result.Delays, at-start)
				}
			}
		}
		await(0)
		result.Took = monotonic() - begin
		check(json.NewEncoder(os.Stdout).Encode(result))
	}
	s.write([]byte{0})
}

// monotonic reads a clock that all processes of this machine share.
func monotonic() time.Duration {
	var now unix.Timespec
	check(unix.ClockGettime(unix.CLOCK_MONOTONIC, &now))
	return time.Duration(now.Nano())
}

type frameDB struct {
	*bench
	role
	db      *client.FrameDB
	written uint64
}

func (s *frameDB) write(data []byte) {
	s.written++
	key := wire.NewFrameKey(benchSource, 0, 0, s.written)
	if s.Way == "ingestion" {
		batch := []ingest.Frame{{Key: key, Sizes: []ingest.Size{{Name: sizeLabel, Data: data}}}}
		check(allStored(s.db.Client().Ingest(s.ctx, benchSource, batch, client.IngestOptions{})))
		return
	}
	must(s.db.PutFrame(s.ctx, key, map[string][]byte{sizeLabel: data}, frames.PutOptions{}))
}

func (s *frameDB) consume(group string, ready func(), f func([]byte) bool) {
	c := must(s.db.Consume(s.ctx, client.Consume{Sources: []string{string(benchSource)}, Group: wire.GroupName(group), KeepLast: s.Window}))
	defer c.Close()
	ready()
	for frame, err := range c.All() {
		if check(err); frame.Dropped > 0 {
			check(errors.New("a frame was dropped"))
		}
		if !f(frame.Data) {
			return
		}
	}
}

type streams struct {
	*bench
	role
	redis *redis.Client
}

func (s streams) write(data []byte) {
	check(s.redis.XAdd(s.ctx, &redis.XAddArgs{Stream: "bench", MaxLen: int64(s.Window), Values: []any{"data", data}}).Err())
}

func (s streams) consume(group string, ready func(), f func([]byte) bool) {
	check(s.redis.XGroupCreateMkStream(s.ctx, "bench", group, "$").Err())
	ready()
	for done := ""; ; {
		pipe := s.redis.Pipeline()
		if done != "" {
			pipe.XAck(s.ctx, "bench", group, done)
		}
		read := pipe.XReadGroup(s.ctx, &redis.XReadGroupArgs{Group: group, Consumer: "c", Streams: []string{"bench", ">"}, Count: 1})
		must(pipe.Exec(s.ctx))
		message := read.Val()[0].Messages[0]
		text := message.Values["data"].(string)
		if done = message.ID; !f(unsafe.Slice(unsafe.StringData(text), len(text))) { // a conversion would copy
			return
		}
	}
}
