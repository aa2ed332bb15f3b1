package client

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/sharedmem"
)

// Frame is a frame delivered to a consumer.
type Frame struct {
	wire.ConsumedFrame
	// Data is valid until the frame is acknowledged or returned, or the consumer is closed.
	// Copy it to keep it longer. Do not modify it: it may be in read-only shared memory, where
	// a write crashes the program.
	Data []byte
	// Origin is the source that first had the frame. It is Source unless a stage forwarded the frame.
	Origin wire.SourceID

	from   *Consumer
	view   sharedmem.View // backs Data; empty if Data is a copy
	memory *consumerMemory
}

// Age returns the time since the frame was captured.
func (f *Frame) Age() time.Duration { return time.Since(f.Time) }

// Ack acknowledges the frame for the group. Use it with Consume.ManualAck.
//
// Errors: those of Consumer.Take.
func (f *Frame) Ack(ctx context.Context) error {
	return f.from.ackOrNack(ctx, wire.ConsumeRequest{Ack: []string{f.ID}})
}

// Forward acknowledges the frame and hands it on to the source "<group>.<origin>", in one step. The
// next groups get it in all its sizes. It needs Consume.Forward, and returns when Redis has done it.
//
// meta is nil, or anything that encoding/json encodes. Its keys are laid over those of the frame's
// meta, and the result may have 16 KiB. After an error, the program still holds the frame.
//
// Errors: ErrInvalidArgument, ErrTooLarge, ErrConflict (the frame is finished), ErrForbidden, and
// those of Consumer.Take. Without an agent or a master, it waits until ctx ends.
func (f *Frame) Forward(ctx context.Context, meta any) error { return f.ForwardData(ctx, meta, nil) }

// Value is a result that travels with a frame under a name.
type Value struct {
	Bytes []byte
	// Format is "npy" for an array in NumPy's file format, which Python gets as an array. It is empty
	// for plain bytes.
	Format string
}

// ForwardData is like Forward, and adds named data in the same step. The data passes through all later
// stages, which read it with [Frame.Get]. A value replaces that of an earlier stage, and nil removes it.
// A frame carries at most 64 names, and one call adds at most 64 MiB. [wire.NamedData] says which names
// are allowed.
//
// Errors: those of Forward.
func (f *Frame) ForwardData(ctx context.Context, meta any, data map[string]*Value) error {
	if !f.from.spec.Forward {
		return wire.InField("forward", wire.Errorf(wire.CodeInvalidArgument, "the consumer is no stage: set Consume.Forward"))
	}
	text, err := json.Marshal(meta)
	if err != nil {
		return wire.InField("meta", wire.Errorf(wire.CodeInvalidArgument, "cannot encode it as JSON: %v", err))
	}
	if len(text) > wire.MaxForwardedMeta {
		return wire.InField("meta", wire.Errorf(wire.CodeTooLarge, "%d bytes exceed the limit of %d: pass large results as named data, with ForwardData", len(text), wire.MaxForwardedMeta))
	}

	forward := &wire.Forward{ID: f.ID, Meta: text, Data: namedData(data)}
	if err := forward.Validate(); err != nil {
		return err
	}
	if !f.isHeld() {
		return wire.Errorf(wire.CodeConflict, "frame %s is finished: forward it once, before it is acknowledged or returned", f.ID)
	}
	return f.from.ackOrNack(ctx, wire.ConsumeRequest{Forward: forward})
}

func namedData(data map[string]*Value) (list []wire.NamedData) {
	for _, name := range slices.Sorted(maps.Keys(data)) {
		if v := data[name]; v != nil {
			list = append(list, wire.NamedData{Name: name, Format: v.Format, Length: int64(len(v.Bytes)), Bytes: v.Bytes})
		} else {
			list = append(list, wire.NamedData{Name: name, Remove: true})
		}
	}
	return list
}

// Get fetches the data that an earlier stage has added under one of the frame's Names. The caller owns
// the bytes.
//
// Errors: ErrNotFound (the frame lacks the name, or Redis has lost the frame), ErrConflict (the frame is
// finished), and those of Consumer.Take. Without an agent or a master, it waits until ctx ends.
func (f *Frame) Get(ctx context.Context, name string) (Value, error) {
	if !f.isHeld() {
		return Value{}, wire.Errorf(wire.CodeConflict, "frame %s is finished: get its data before it is acknowledged, forwarded or returned", f.ID)
	}
	if !slices.Contains(f.Names, name) {
		return Value{}, wire.InField("name", wire.Errorf(wire.CodeNotFound, "frame %s carries no %.100q: its names are %q", f.ID, name, f.Names))
	}

	got, err := f.from.request(ctx, wire.ConsumeRequest{Get: &wire.GetData{ID: f.ID, Name: name}})
	if err != nil {
		return Value{}, err
	}
	if got.data == nil {
		return Value{}, wire.Errorf(wire.CodeInternal, "the agent's response has no named data")
	}
	return Value{Bytes: got.data.Bytes, Format: got.data.Format}, nil
}

func (f *Frame) isHeld() bool {
	f.from.mu.Lock()
	defer f.from.mu.Unlock()
	return f.from.held[f.ID] == f
}

// The delays of Nack. Together they outlast an outage of two seconds.
const firstDelay, nextDelay = time.Second, 2 * time.Second

// Nack returns the frame to the group after an error. It is delivered again after one
// second, and the next time after two. Its source pauses until then, unless its frames have
// no order. The third Nack fails the frame. If ctx or the consumer's context was canceled,
// Nack acts like Release.
func (f *Frame) Nack(ctx context.Context) error { return f.NackWithReason(ctx, nil) }

// NackWithReason is like Nack. If the frame fails, its group's events and the writer of its run
// get the start of the reason's text. reason may be nil.
func (f *Frame) NackWithReason(ctx context.Context, reason error) error {
	delay := firstDelay
	if f.Deliveries > 1 {
		delay = nextDelay
	}

	r := wire.ConsumeRequest{Backoff: true}
	if reason != nil {
		r.Reason = shorten(reason.Error(), wire.MaxReason)
	}
	return f.nack(ctx, delay, r)
}

// NackAfter is like Nack with a delay of 0 to [wire.MaxDelay], which always pauses the source.
// The pause ends early if newer frames displace this one.
//
// Errors: ErrInvalidArgument, and those of Consumer.Take.
func (f *Frame) NackAfter(ctx context.Context, delay time.Duration) error {
	if delay < 0 || delay > wire.MaxDelay {
		return wire.InField("delay", wire.Errorf(wire.CodeInvalidArgument, "%v is out of range: give 0 to %v", delay, wire.MaxDelay))
	}
	return f.nack(ctx, delay, wire.ConsumeRequest{})
}

// nack completes and sends a request that returns the frame.
func (f *Frame) nack(ctx context.Context, delay time.Duration, r wire.ConsumeRequest) error {
	if isOrderlyStop(f.from.ctx) || errors.Is(context.Cause(ctx), context.Canceled) {
		return f.Release(ctx)
	}

	r.Nack, r.Delay = []string{f.ID}, delay.Milliseconds()
	return f.from.ackOrNack(ctx, r)
}

// Release returns a frame that is not at fault, such as one that was fetched ahead and never
// used. It is delivered again at once, and this delivery does not count towards its three.
func (f *Frame) Release(ctx context.Context) error {
	return f.from.ackOrNack(ctx, wire.ConsumeRequest{Nack: []string{f.ID}, Unused: true})
}

// MarshalJSON encodes the frame without its data.
func (f *Frame) MarshalJSON() ([]byte, error) { return json.Marshal(f.ConsumedFrame) }
