package main

import (
	"encoding/binary"
	"io"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/client/wire"
)

// readOrder asks a reader process to read a frame. The reply is the delay in
// nanoseconds. Both are binary, because their cost is part of the measurement.
type readOrder struct {
	View  bool // use shared memory instead of go-redis
	Frame uint64
	Since int64 // start of the delay, from monotonic
}

// readers are processes that run runReader.
type readers struct {
	cmds    []*exec.Cmd
	pids    []int
	orders  []io.WriteCloser
	replies *os.File // shared by all readers
}

func (r *readers) start(socket string, count, size int) {
	replies, out, err := os.Pipe()
	check(err)
	defer out.Close()
	r.replies = replies
	for range count {
		cmd := child("reader", socket, strconv.Itoa(size))
		cmd.Stdout = out
		orders := must(cmd.StdinPipe())
		check(cmd.Start())
		r.cmds, r.pids, r.orders = append(r.cmds, cmd), append(r.pids, cmd.Process.Pid), append(r.orders, orders)
	}
}

func (r *readers) stop() {
	for i, cmd := range r.cmds {
		r.orders[i].Close()
		cmd.Wait() // a reader prints its own errors
	}
	r.replies.Close()
}

// read makes all readers read a frame and returns their delays.
func (r *readers) read(o readOrder) []time.Duration {
	packet := must(binary.Append(nil, binary.LittleEndian, o))
	for _, orders := range r.orders {
		must(orders.Write(packet))
	}
	delays := make([]time.Duration, len(r.orders))
	check(r.replies.SetReadDeadline(time.Now().Add(timeout)))
	check(binary.Read(r.replies, binary.LittleEndian, delays))
	return delays
}

// runReader serves orders until stdin ends. Its arguments are the agent's socket and
// the size of the frames.
func runReader(b *bench) {
	db, peer := b.connect(&agent{socket: os.Args[1]})
	buffer := newBuffer(must(strconv.Atoi(os.Args[2])))
	// A thread that blocks in read keeps the runtime's monitor busy, which would be measured.
	check(syscall.SetNonblock(syscall.Stdin, true))
	orders := os.NewFile(uintptr(syscall.Stdin), "orders")
	for o := new(readOrder); binary.Read(orders, binary.LittleEndian, o) == nil; {
		key := wire.NewFrameKey(benchSource, 0, 0, o.Frame).Data(sizeLabel)
		if o.View {
			check(view(b.ctx, db, key, len(buffer)))
		} else {
			check(peer.getToBuffer(b.ctx, key, buffer))
		}
		check(binary.Write(os.Stdout, binary.LittleEndian, monotonic()-o.Since))
	}
}

// monotonic reads a clock that all processes of this machine share.
func monotonic() int64 {
	var now unix.Timespec
	check(unix.ClockGettime(unix.CLOCK_MONOTONIC, &now))
	return now.Nano()
}
