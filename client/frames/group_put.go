package frames

import (
	"context"
	"encoding/json"
	"strconv"
	"time"

	"github.com/framedb/framedb/client/internal/resp"
	"github.com/framedb/framedb/client/wire"
)

// Check returns an ErrInvalidArgument when the announcement's own data cannot be kept.
func (a *Announcement) Check() error {
	switch {
	case len(a.Meta) > wire.MaxMeta:
		return wire.InField("meta", wire.Errorf(wire.CodeTooLarge, "it has %d bytes: at most %d", len(a.Meta), wire.MaxMeta))
	case len(a.Meta) > 0 && !json.Valid(a.Meta):
		return wire.InField("meta", wire.Errorf(wire.CodeInvalidArgument, "it is no JSON"))
	}
	for _, c := range a.Format {
		if c <= ' ' || c > '~' {
			return wire.InField("format", wire.Errorf(wire.CodeInvalidArgument, "%q is no format: give one of ffmpeg's names, such as bgr24", a.Format))
		}
	}
	return nil
}

// PutAnnounced stores a frame as Put does, and announces it to the groups of its source
// in the same step.
//
// Errors: those of Put and Announcement.Check.
func (c *Cluster) PutAnnounced(ctx context.Context, pairs []Pair, opts PutOptions, a Announcement) error {
	_, err := c.putMarked(ctx, pairs, opts, a)
	return err
}

func (c *Cluster) putMarked(ctx context.Context, pairs []Pair, opts PutOptions, a Announcement) (mark int64, err error) {
	total, err := checkPairs(pairs)
	if err == nil {
		err = a.Check()
	}
	if err != nil {
		return 0, err
	}
	if opts.ReplicaTimeout <= 0 {
		opts.ReplicaTimeout = defaultReplicaTimeout
	}
	timeout := stall + opts.ReplicaTimeout + time.Duration(total/slowest)*time.Second
	err = c.do(ctx, false, func(cn *conn) error {
		end := cn.Within(ctx, timeout)
		var err error
		mark, err = putAnnounced(cn, pairs, opts, a)
		if !end() {
			cn.spoiled = true
		}
		return err
	})
	if err == nil && mark == unannounced {
		// The server does not have the functions: that loads them. If it fails, the
		// cluster's owner announces the frame.
		c.Announce(ctx, []Announcement{a})
	}
	return max(0, mark), err
}

// PutFrame stores a frame as Put does. With groups, which is what its mapping's metadata
// say, it announces the frame in the same step, and tells what opts say of it.
//
// Errors: those of PutAnnounced; ErrConflict (opts has Meta, and nobody would see it).
func (c *Cluster) PutFrame(ctx context.Context, frame wire.FrameKey, pairs []Pair, opts PutOptions, groups bool) error {
	_, err := c.PutFrameMarked(ctx, frame, pairs, opts, groups)
	return err
}

// PutFrameMarked is PutFrame that also returns the frame's mark: the number that tells
// it from other frames of the same key. The mark is 0 if it is unknown.
func (c *Cluster) PutFrameMarked(ctx context.Context, frame wire.FrameKey, pairs []Pair, opts PutOptions, groups bool) (int64, error) {
	if !groups {
		if opts.Meta != "" {
			return 0, wire.InField("meta", wire.Errorf(wire.CodeConflict,
				"source %s has no consumer groups, so that nobody would see it: framedb source metadata %[1]s --groups", frame.Source()))
		}
		return 0, c.Put(ctx, pairs, opts)
	}
	a := Announcement{Frame: frame, Time: opts.Time, Format: opts.Format, Meta: json.RawMessage(opts.Meta)}
	for _, pair := range pairs {
		if _, size, isData := wire.ParseDataKey(pair.Key); isData {
			a.Sizes = append(a.Sizes, size)
		}
	}
	return c.putMarked(ctx, pairs, opts, a)
}

// unannounced stands for the mark of a frame that was stored but not announced.
const unannounced = -1

func putAnnounced(cn *conn, pairs []Pair, opts PutOptions, a Announcement) (mark int64, err error) {
	cn.Command("MULTI")
	cn.Begin(1 + 2*len(pairs))
	cn.Arg("MSET")
	for _, p := range pairs {
		cn.Arg(p.Key)
		cn.Value(p.Value)
	}
	cn.Command(append([]string{"FCALL", fnGroupAnnounce.registered(), "0"}, a.args()...)...)
	cn.Command("PEXPIRETIME", a.Frame.Count())
	cn.Command("EXEC")
	if err := cn.Flush(); err != nil {
		return 0, err
	}
	if opts.Replicas > 0 {
		// Flushed by itself: Sent tells of whole commands only then.
		cn.Command("WAIT", strconv.Itoa(opts.Replicas), strconv.FormatInt(opts.ReplicaTimeout.Milliseconds(), 10))
		if err := cn.Flush(); err != nil {
			return 0, err
		}
	}
	var refused error
	for range 4 {
		if err := cn.Status(); err != nil && resp.CodeOf(err) == "" {
			return 0, err
		} else if err != nil && refused == nil {
			refused = err
		}
	}
	reply, err := cn.Reply(maxKey)
	if err != nil && resp.CodeOf(err) == "" {
		return 0, err
	}
	if refused != nil || err != nil {
		cn.spoiled = opts.Replicas > 0 // the answer to WAIT is still to come
		if refused != nil {
			return 0, refused
		}
		return 0, err
	}
	answers, _ := reply.([]any)
	if len(answers) != 3 {
		return 0, resp.ErrProtocol
	}
	if _, failed := answers[1].(resp.Error); failed {
		return unannounced, confirmed(cn, opts)
	}
	mark, _ = answers[2].(int64)
	return max(0, mark), confirmed(cn, opts)
}

// confirmed reads the answer to WAIT, if it was asked for.
func confirmed(cn *conn, opts PutOptions) error {
	if opts.Replicas == 0 {
		return nil
	}
	reply, err := cn.Reply(0)
	if err != nil && resp.CodeOf(err) == "" {
		return err
	}
	if n, _ := reply.(int64); n < int64(opts.Replicas) {
		return tooFewReplicas(n, opts)
	}
	return nil
}
