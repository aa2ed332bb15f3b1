package demo

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"sync"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
)

// Role identifies the task of one program in a run.
type Role string

// The roles.
const (
	RoleWriter      Role = "writer"
	RoleConsumer    Role = "consumer"
	RoleRedisReader Role = "redis-reader"
	roleStage       Role = "stage"
)

// Part configures one program of a run.
type Part struct {
	Role    Role
	Source  wire.SourceID
	NodeTag wire.NodeTag
	Run     uint64 // distinguishes the frames of this run from others

	Input       string // see Options
	Frames, FPS int

	Group wire.GroupName
	Index int // position of the program in its group, from 0
}

// Args returns the flags of "framedb demo" that make a program play the part.
func (p Part) Args() []string {
	return []string{"--role", string(p.Role), "--source", string(p.Source), "--node-tag", string(p.NodeTag),
		"--run", strconv.FormatUint(p.Run, 10), "--input", p.Input, "--frames", strconv.Itoa(p.Frames), "--fps", strconv.Itoa(p.FPS),
		"--group", string(p.Group), "--index", strconv.Itoa(p.Index)}
}

// Play runs a part and writes its events to out, one per line. It also returns when in is
// closed, so that no program outlives its parent.
func Play(ctx context.Context, cfg client.Config, p Part, in io.Reader, out io.Writer) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	go func() { // ends with in, or with the process
		io.Copy(io.Discard, in)
		stop()
	}()
	cfg.NodeTags = []wire.NodeTag{p.NodeTag}
	db, err := client.Open(ctx, cfg)
	if err != nil {
		return err
	}
	defer db.Close()
	lines := json.NewEncoder(out)
	var mu sync.Mutex
	emit := func(e event) error {
		mu.Lock()
		defer mu.Unlock()
		return lines.Encode(e)
	}
	switch p.Role {
	case RoleWriter:
		err = writeBoth(ctx, db, p, emit)
	case RoleConsumer:
		err = consume(ctx, db, p, emit)
	case RoleRedisReader:
		err = readRedis(ctx, db, p, emit)
	case roleStage:
		err = forward(ctx, db, p, emit)
	default:
		err = invalid("role", "there is no role %q", p.Role)
	}
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// event is one line of a program's output.
type event struct {
	Ready   bool   `json:"ready,omitempty"`   // the writer starts, or the reader has subscribed
	Holding bool   `json:"holding,omitempty"` // the consumer holds a frame and waits to be killed
	Redis   bool   `json:"redis,omitempty"`   // the frame went through plain Redis
	Frame   uint64 `json:"frame"`
	// At is when the write was acknowledged, or when the program had the data.
	At time.Time `json:"at"`
	// Bytes and Sum are the length and SHA-256 of the largest size. Readers fetch only that
	// size.
	Bytes int    `json:"bytes"`
	Sum   []byte `json:"sum"`
	// Deliveries counts how often the group was given the frame.
	Deliveries int `json:"deliveries,omitempty"`
}

// receivedEvent returns the event for data that the program has just obtained.
func receivedEvent(n uint64, data []byte) event {
	e := event{Frame: n, At: time.Now(), Bytes: len(data)}
	sum := sha256.Sum256(data)
	e.Sum = sum[:]
	return e
}

// frame is the key of frame n of this run.
func (p Part) frame(n uint64) wire.FrameKey { return wire.NewFrameKey(p.Source, 0, p.Run, n) }

func (p Part) String() string {
	if p.Role == RoleWriter {
		return "writer"
	}
	return fmt.Sprintf("%s %d of group %s", p.Role, p.Index+1, p.Group)
}
