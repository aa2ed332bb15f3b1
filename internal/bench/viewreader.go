package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
)

// readerOf makes this program a reader of its own: its number, and the sockets of the
// agent and of Redis.
const readerOf = "FRAMEDB_BENCH_READER"

// The ways in which a reader gets a frame.
const (
	byView byte = iota
	byGoRedis
)

// order tells a reader of a frame. It is as short as can be, and so is the answer:
// what they cost counts for both sides.
type order struct {
	Way     byte
	Size    uint32
	Number  uint64 // of the frame
	Written int64  // when it was acknowledged, by the monotonic clock
}

// answer is how long after the acknowledgement a reader had the frame, and what
// processor time it has used since it began.
type answer struct {
	Reader     uint32
	After, CPU time.Duration
}

const (
	orderSize  = 1 + 4 + 8 + 8
	answerSize = 4 + 8 + 8
)

// viewReader is a reader process. It is told of each frame when that is written.
type viewReader struct {
	cmd    *exec.Cmd
	orders io.WriteCloser
}

// startViewReader starts the n-th reader. Its answers go to the pipe that all share.
func startViewReader(n int, agentSocket, redisSocket string, answers *os.File) (*viewReader, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	r := &viewReader{cmd: exec.Command(self)}
	r.cmd.Env = append(foreignEnv(), fmt.Sprintf("%s=%d %s %s", readerOf, n, agentSocket, redisSocket))
	r.cmd.Stdout, r.cmd.Stderr = answers, os.Stderr
	r.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	if r.orders, err = r.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	return r, r.cmd.Start()
}

// close has the reader end by itself.
func (r *viewReader) close() error { return errors.Join(r.orders.Close(), r.cmd.Wait()) }

// monotonic is a clock that all processes of this machine share.
func monotonic() int64 {
	var now unix.Timespec
	unix.ClockGettime(unix.CLOCK_MONOTONIC, &now) // fails for a wrong argument only
	return now.Nano()
}

// frameReader gets frames in both ways.
type frameReader struct {
	db     *client.FrameDB
	redis  *redis.Client
	buffer []byte
}

// readAlone is what a reader process does until its orders end.
func readAlone(ctx context.Context, task string, stdin, stdout *os.File) error {
	var n uint32
	var agentSocket, redisSocket string
	if _, err := fmt.Sscan(task, &n, &agentSocket, &redisSocket); err != nil {
		return err
	}
	db, err := client.Open(ctx, client.Config{Addrs: []string{"unix://" + agentSocket}})
	if err != nil {
		return err
	}
	defer db.Close()
	password, err := db.Client().Credentials(ctx)
	if err != nil {
		return err
	}
	r := &frameReader{db: db, redis: redis.NewClient(&redis.Options{Network: "unix", Addr: redisSocket, Password: password})}
	defer r.redis.Close()
	// A thread that is blocked in a read keeps Go's monitor busy, which would count for
	// both sides.
	if err := syscall.SetNonblock(int(stdin.Fd()), true); err != nil {
		return err
	}
	orders, packet := os.NewFile(stdin.Fd(), "orders"), make([]byte, orderSize)
	for {
		if _, err := io.ReadFull(orders, packet); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		var o order
		if _, err := binary.Decode(packet, binary.LittleEndian, &o); err != nil {
			return err
		}
		if err := r.look(ctx, o); err != nil {
			return err
		}
		seen := answer{Reader: n, After: time.Duration(monotonic() - o.Written), CPU: cpuOfThis()}
		reply, err := binary.Append(nil, binary.LittleEndian, seen)
		if err != nil {
			return err
		}
		if _, err := stdout.Write(reply); err != nil {
			return err
		}
	}
}

// newFrame is the key of the n-th frame that a writer writes.
func newFrame(n uint64) wire.FrameKey { return wire.NewFrameKey(benchSource, 0, 0, n) }

const viewSize = "3x3"

func (r *frameReader) look(ctx context.Context, o order) error {
	key, size := newFrame(o.Number).Data(viewSize), int(o.Size)
	if o.Way == byGoRedis {
		if len(r.buffer) != size+2 { // room for the line end: its quicker way
			r.buffer = make([]byte, size+2)
		}
		n, err := r.redis.GetToBuffer(ctx, key, r.buffer).Result()
		if err != nil {
			return err
		}
		return check(r.buffer[:n], size)
	}
	view, err := r.db.ViewFrames(ctx, benchSource, []string{key}, client.ViewOptions{})
	if err != nil {
		return err
	}
	defer view.Release()
	return check(view.Frames[0].Data, size)
}

// check looks at the first and the last byte, which fillEnds has set.
func check(frame []byte, size int) error {
	if len(frame) != size || frame[0] != frameEnds || frame[size-1] != frameEnds {
		return fmt.Errorf("a frame of %d bytes is not the one of %d that was written", len(frame), size)
	}
	return nil
}

const frameEnds = 'F'
