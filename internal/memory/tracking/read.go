package tracking

import (
	"context"
	"fmt"
	"time"

	"github.com/framedb/framedb/internal/lib/serverid"
	"github.com/framedb/framedb/internal/memory/resp"
)

// stallTimeout is the timeout for reading one value.
const stallTimeout = 5 * time.Second

// reader is a connection whose reads are tracked.
type reader struct{ *resp.Conn }

// dial connects, authenticates and sends the commands.
func (t *Tracker) dial(ctx context.Context, commands ...[]string) (*reader, []any, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	nc, err := t.cfg.Dialer.Dial(ctx, t.cfg.Network, t.cfg.Address)
	if err != nil {
		return nil, nil, err
	}
	r := &reader{resp.NewConn(nc)}
	end := r.Within(ctx, dialTimeout)
	replies, err := t.login(r, commands)
	if !end() && err == nil {
		err = ctx.Err()
	}
	if err != nil {
		r.Close()
		return nil, nil, err
	}
	return r, replies, nil
}

// login checks in the same round trip that the server belongs to the cluster.
func (t *Tracker) login(r *reader, commands [][]string) ([]any, error) {
	if t.cfg.Cluster == "" {
		return r.Login(t.cfg.Password, commands...)
	}

	replies, err := r.Login(t.cfg.Password, append([][]string{{"INFO", "server"}}, commands...)...)
	if err != nil {
		return nil, err
	}
	info, _ := replies[0].(string)
	return replies[1:], serverid.CheckRedis(info, t.cfg.Cluster)
}

// take returns an idle reading connection, or a new one.
func (t *Tracker) take(ctx context.Context) (*reader, error) {
	select {
	case t.slots <- struct{}{}:
	case <-t.done:
		return nil, t.Err()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	t.mu.Lock()
	if last := len(t.idle) - 1; last >= 0 {
		r := t.idle[last]
		t.idle = t.idle[:last]
		t.mu.Unlock()
		return r, nil
	}
	t.mu.Unlock()
	r, _, err := t.dial(context.WithoutCancel(ctx), []string{"CLIENT", "TRACKING", "ON", "REDIRECT", t.id, "NOLOOP"})
	if err == nil {
		err = t.admit(r)
	}
	if err != nil {
		<-t.slots
		t.end(fmt.Errorf("open a reading connection: %w", err)) // another dial would fail as well
		return nil, err
	}
	return r, nil
}

func (t *Tracker) admit(r *reader) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.err != nil {
		r.Close()
		return t.err
	}
	t.readers[r] = true
	return nil
}

func (t *Tracker) put(r *reader) {
	t.mu.Lock()
	if t.err == nil {
		r.Rest()
		t.idle = append(t.idle, r)
	}
	t.mu.Unlock()
	<-t.slots
}

// Value describes a value before its bytes are read.
type Value struct {
	// Size is its length in bytes, or -1 if there is no string under the key.
	Size int
	// Expires is when Redis may remove the value; zero for never. It is early by up to the
	// duration of the request.
	Expires time.Time
}

// Read names a key to read. Mark optionally names the frame's count key, whose expiry time
// (the mark) identifies the version of the value.
type Read struct{ Key, Mark string }

// Get reads keys, up to batchBytes per round trip. For each key in order it calls place,
// which returns the buffer for the value, or nil to skip it. Two bytes of spare capacity
// save a system call. Get then calls done with the value's mark, or 0 if that is
// uncertain.
//
// Errors: connection errors, which stop the tracker, and ctx.Err() while waiting for a free
// connection. ctx does not cancel commands that were already sent.
func (t *Tracker) Get(ctx context.Context, reads []Read, place func(i int, v Value) []byte, done func(i int, mark int64)) error {
	r, err := t.take(ctx)
	if err != nil {
		return err
	}
	splitReads, err := r.splitReads(reads)
	var sent time.Time
	for i, queued := 0, 0; i < len(reads) && err == nil; i++ {
		now := time.Now()
		r.Deadline(now.Add(stallTimeout))
		if i == queued {
			sent, queued = now, len(reads)
			if len(splitReads) > 0 {
				queued, splitReads = splitReads[0], splitReads[1:]
			}
			for _, read := range reads[i:queued] {
				r.queueMarked(read)
			}
			if err = r.Flush(); err != nil {
				break
			}
		}
		var mark int64
		if mark, err = r.readMarked(reads[i], sent, func(v Value) []byte { return place(i, v) }); err == nil {
			done(i, mark)
		}
	}
	if err != nil {
		t.end(fmt.Errorf("read: %w", err))
		<-t.slots
		return err
	}
	t.put(r)
	return nil
}

// batchBytes bounds the total size of the values in one round trip; a single value may
// exceed it. Redis counts replies as used memory, so large replies make it refuse writes
// or evict frames.
const batchBytes = 1 << 20

// splitReads returns the indexes of the reads that have to begin another round trip.
func (r *reader) splitReads(reads []Read) (starts []int, err error) {
	if len(reads) < 2 {
		return nil, nil
	}
	for _, read := range reads {
		r.Command("STRLEN", read.Key)
	}
	r.Deadline(time.Now().Add(stallTimeout))
	if err := r.Flush(); err != nil {
		return nil, err
	}
	sum := int64(0)
	for i := range reads {
		reply, err := r.Reply(maxKeyBytes)
		if err != nil && resp.CodeOf(err) != "WRONGTYPE" {
			return nil, err
		}
		n, _ := reply.(int64)
		if sum += n; sum > batchBytes && i > 0 {
			starts, sum = append(starts, i), n
		}
	}
	return starts, nil
}

// queueMarked queues the commands for readMarked. If the mark is the same before and after the
// GET, the value was not replaced.
func (r *reader) queueMarked(read Read) {
	if read.Mark != "" {
		r.Command("PEXPIRETIME", read.Mark)
	}
	r.Command("PTTL", read.Key)
	r.Command("GET", read.Key)
	if read.Mark != "" {
		r.Command("PEXPIRETIME", read.Mark)
	}
}

func (r *reader) readMarked(read Read, sent time.Time, place func(Value) []byte) (mark int64, err error) {
	if read.Mark == "" {
		return 0, r.read(sent, place)
	}
	before, err := r.Reply(maxKeyBytes)
	if err != nil {
		return 0, err
	}
	if err := r.read(sent, place); err != nil {
		return 0, err
	}
	after, err := r.Reply(maxKeyBytes)
	if at, ok := after.(int64); ok && at > 0 && before == after {
		return at, err
	}
	return 0, err
}

// read reads the answers to PTTL and GET.
func (r *reader) read(sent time.Time, place func(Value) []byte) error {
	reply, err := r.Reply(maxKeyBytes)
	if err != nil {
		return err
	}
	v := Value{}
	if ms, ok := reply.(int64); ok && ms >= 0 {
		v.Expires = sent.Add(time.Duration(ms) * time.Millisecond)
	}
	v.Size, err = r.Bulk()
	if resp.CodeOf(err) == "WRONGTYPE" {
		v.Size, err = -1, nil
	}
	if err != nil {
		return err
	}
	dst := place(v)
	switch {
	case v.Size < 0:
		return nil
	case dst == nil:
		return r.Skip(v.Size)
	}
	return r.Read(dst)
}
