package client

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/sharedmem"
)

// consumerMemory is a reference-counted handle to an agent's shared memory. The connection
// and each of its frames hold a reference, so frames stay valid after the connection
// breaks.
type consumerMemory struct {
	client *sharedmem.Client
	users  atomic.Int64
}

// A consumer without shared memory gets copies for as long as its connection lasts. So it tries again
// after an attempt that failed slowly, which means a busy machine. A refusal comes at once.
const (
	memoryAttempts    = 5
	slowMemoryAttempt = 500 * time.Millisecond
)

// openConsumerMemory returns the handle and the ID for wire.Consume.Memory. It returns nil
// and 0 if shared memory is unavailable; the agent then sends the data.
func openConsumerMemory(ctx context.Context, c *Client, a *agent) (*consumerMemory, uint64) {
	if a.socket == "" || !sharedmem.Supported {
		return nil, 0
	}

	for attempt := 1; ; attempt++ {
		m := &consumerMemory{client: sharedmem.New(a.socket, c.agents.token.Now)}
		m.users.Store(1)

		began := time.Now()
		number, err := m.client.Hold(ctx)
		if err == nil {
			return m, number
		}
		m.client.Close()

		if time.Since(began) < slowMemoryAttempt || attempt == memoryAttempts {
			c.log.Debug("shared memory is unavailable; frames will be copied", "agent", a.addr, "err", err)
			return nil, 0
		}
	}
}

func (m *consumerMemory) frame(f wire.ConsumedFrame) (*Frame, error) {
	at := sharedmem.Location{Segment: sharedmem.SegmentID(f.Memory.Segment), Offset: f.Memory.Offset, Length: uint64(f.Length)}
	if m == nil {
		return nil, wire.Errorf(wire.CodeInternal, "unexpected frame in shared memory")
	}
	view, err := m.client.At(context.Background(), at)
	if err != nil {
		return nil, err
	}
	m.users.Add(1)
	f.Memory = nil
	return &Frame{ConsumedFrame: f, Data: view.Data, view: view, memory: m}, nil
}

func (m *consumerMemory) release() {
	if m != nil && m.users.Add(-1) == 0 {
		m.client.Close()
	}
}

// forget releases the frame's shared memory.
func (f *Frame) forget() {
	if f.memory == nil {
		return
	}
	f.view.Release()
	f.memory.release()
	f.memory, f.Data = nil, nil
}

func forgetAll(frames []*Frame) {
	for _, f := range frames {
		f.forget()
	}
}
