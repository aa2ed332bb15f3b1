package redisstore

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/buffers"
	"github.com/framedb/framedb/internal/memory/replicawait"
)

// maxInPlace is the size of the largest object that is sent at once from the caller's memory.
const maxInPlace = 2 * BlockSize

// Put sends a single-block object with its commit. A larger object is first uploaded block
// by block to expiring keys, which the commit makes permanent.
func (b *Backend) Put(ctx context.Context, key objects.Key, src *objects.Source, opts objects.PutOptions) (objects.Info, error) {
	if err := checkKey(key); err != nil {
		return objects.Info{}, err
	}
	u := &upload{b: b, key: key, src: src, opts: opts, version: newVersion()}
	if data, err := src.ReadInPlace(int(min(maxInPlace, b.cfg.PartSize))); err != nil {
		return objects.Info{}, fmt.Errorf("read the object: %w", err)
	} else if data != nil {
		for block := range slices.Chunk(data, BlockSize) {
			u.addSums(block)
		}
		return u.commit(ctx, data)
	}

	size := src.Announced()
	if size < 0 {
		size = firstBuffer
	}
	u.buf = b.bufs.Get(int(min(size, BlockSize)))
	defer func() { b.bufs.Put(u.buf) }()
	info, err := u.run(ctx)
	if err != nil && !errors.Is(err, wire.ErrOutcomeUnknown) && !replicawait.IsUnconfirmed(err) { // else the parts may be in use
		u.abandon(ctx)
	}
	return info, err
}

// upload is the state of one Put.
type upload struct {
	b       *Backend
	key     objects.Key
	src     *objects.Source
	opts    objects.PutOptions
	version string

	buf     *buffers.Buffer
	sums    []byte // concatenated checksums of the blocks read
	slices  []byte // and of their slices
	stored  int64  // bytes in parts
	parts   []string
	witness witness // of the last part
}

func (u *upload) run(ctx context.Context) (objects.Info, error) {
	for {
		block, ended, err := u.block()
		if err != nil {
			return objects.Info{}, fmt.Errorf("read the object: %w", err)
		}
		if ended && len(u.parts) == 0 {
			return u.commit(ctx, block)
		}
		if err := u.store(ctx, block); err != nil {
			return objects.Info{}, err
		}
		if ended {
			return u.commit(ctx, nil)
		}
	}
}

// firstBuffer is the size of the first buffer of an upload whose size is unknown.
const firstBuffer = 64 << 10

// block reads the next block, which may be empty, and reports whether the source has
// ended.
func (u *upload) block() (block []byte, ended bool, err error) {
	n := 0
	for n < BlockSize && !ended {
		if old := u.buf; n == len(old.Bytes) {
			u.buf = u.b.bufs.Get(min(2*n, BlockSize))
			copy(u.buf.Bytes, old.Bytes)
			u.b.bufs.Put(old)
		}
		var m int
		m, err = u.src.Read(u.buf.Bytes[n:min(len(u.buf.Bytes), BlockSize)])
		if n += m; err == io.EOF {
			ended, err = true, nil
		}
		if err != nil {
			return nil, false, err
		}
	}
	block = u.buf.Bytes[:n]
	u.addSums(block)
	return block, ended, nil
}

func (u *upload) addSums(block []byte) {
	if len(block) == 0 {
		return
	}
	sum := u.src.Sum()
	if u.src.Size() > int64(len(block)) {
		sum = objects.SumOf(block)
	}
	u.sums = append(u.sums, sum[:]...)
	if u.src.Size() > sliceSize {
		u.slices = appendSliceSums(u.slices, block)
	}
}

func appendSliceSums(sums, data []byte) []byte {
	for slice := range slices.Chunk(data, sliceSize) {
		sums = binary.BigEndian.AppendUint64(sums, xxh3.Hash(slice))
	}
	return sums
}

func (u *upload) expiredError() error {
	return wire.Errorf(wire.CodeConflict, "Redis dropped the upload of %q: it was idle for too long, or there was a failover", u.key)
}

// fixedExpiry returns PutOptions.Expires in milliseconds since 1970, or 0 if there is none.
func (u *upload) fixedExpiry() int64 {
	if u.opts.Expires.IsZero() {
		return 0
	}
	return max(u.opts.Expires.UnixMilli(), 1)
}

// commit makes the object visible. Its bytes are either block or the uploaded parts.
func (u *upload) commit(ctx context.Context, block []byte) (objects.Info, error) {
	info := objects.Info{
		Key: u.key, Size: u.src.Size(), Sum: u.src.Sum(), ContentType: u.opts.ContentType, User: u.opts.User,
	}
	keys := append(append(u.b.space.keys(u.key), donePrefix+u.version), u.parts...)
	wait := u.b.replicaWait(u.opts.Replicas, u.opts.ReplicaTimeout, info.Size)
	var answer []string
	err := u.b.conditional(ctx, u.key, u.opts.Condition, func(cond, known string) (_ []string, err error) {
		args := []any{u.version, info.Size, info.Sum.String(), u.sums, info.ContentType, encodeUser(info.User),
			int64((u.opts.TTL + time.Millisecond - 1) / time.Millisecond), cond, known,
			u.b.cfg.ReadGrace.Milliseconds(), u.b.cfg.PartSize, doneTTL(wait).Milliseconds(),
			string(u.key), u.slices, BlockSize / sliceSize * sliceSum, u.fixedExpiry(), probeOf(block)}
		answer, err = u.b.apply(ctx, change{op: "put", script: putScript, keys: keys, args: args, value: block, wait: wait})
		return answer, err
	})
	if err != nil {
		return objects.Info{}, err
	}
	if answer[0] == "lost" {
		return objects.Info{}, u.expiredError()
	}
	info.Created, info.Modified, info.Expires = timeOf(answer[1]), timeOf(answer[2]), timeOf(answer[3])
	return info, nil
}

// foreignTries limits the attempts when a foreign value changes between computing its
// checksum and the conditional step.
const foreignTries = 5

// conditional runs step under a condition. Redis has checksums only for objects that this
// package stored. For a foreign value the checksum is computed here, and the step checks
// that the value is unchanged.
func (b *Backend) conditional(ctx context.Context, key objects.Key, c objects.Condition,
	step func(cond, known string) ([]string, error)) error {
	cond, known := encodeCondition(c), ""
	for range foreignTries {
		answer, err := step(cond, known)
		if err != nil {
			return err
		}
		switch {
		case answer[0] == "other":
			return notBytes(key)
		case answer[0] == "absent":
			return notFound(key)
		case answer[0] != "refused":
			return nil
		case answer[1] != "foreign" || len(c.IfMatch) == 0:
			return refused(c, answer[1])
		}
		obj, err := b.Open(ctx, key, objects.GetOptions{})
		if errors.Is(err, wire.ErrNotFound) {
			continue
		}
		if err != nil {
			return err
		}
		obj.Close()
		if err := c.Check(true, obj.Info().Sum); err != nil {
			return err
		}
		known = answer[2] + ":" + answer[3]
	}
	return wire.Errorf(wire.CodeConflict, "the object %q keeps changing; retry later", key)
}

// refused converts the script's refusal to an error.
func refused(c objects.Condition, state string) error {
	if err := c.Check(state != "absent", objects.Sum{}); err != nil {
		return err
	}
	return wire.Errorf(wire.CodePrecondition, "the condition does not hold")
}

func encodeCondition(c objects.Condition) string {
	switch {
	case c.IfAbsent:
		return "absent"
	case len(c.IfMatch) > 0:
		var s strings.Builder
		for _, sum := range c.IfMatch {
			s.WriteString("," + sum.String())
		}
		return s.String() + ","
	case c.IfPresent:
		return "present"
	}
	return ""
}

func encodeUser(user map[string]string) string {
	if len(user) == 0 {
		return ""
	}
	text, _ := json.Marshal(user) // cannot fail for a map of strings
	return string(text)
}

// abandonTimeout limits the cleanup after a failed upload.
const abandonTimeout = 2 * time.Second

// abandon deletes the uploaded parts. If that fails, they expire after UploadTTL.
func (u *upload) abandon(ctx context.Context) {
	if len(u.parts) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abandonTimeout)
	defer cancel()
	if rdb, err := u.b.cfg.Master.Redis(ctx); err == nil {
		rdb.Unlink(ctx, u.parts...)
	}
}

// CanWaitForReplicas is true.
func (b *Backend) CanWaitForReplicas() bool { return true }

// DeleteBatch leaves all keys to Delete.
func (b *Backend) DeleteBatch(context.Context, []objects.Key) map[objects.Key]error { return nil }

// Delete atomically removes an object's value, metadata and parts.
func (b *Backend) Delete(ctx context.Context, key objects.Key, opts objects.DeleteOptions) error {
	if err := checkKey(key); err != nil {
		return err
	}
	keys := append(b.space.keys(key), donePrefix+newVersion())
	grace := b.cfg.ReadGrace
	if b.space.hidden() {
		grace = 0
	}

	wait := b.replicaWait(opts.Replicas, opts.ReplicaTimeout, 0)
	return b.conditional(ctx, key, opts.Condition, func(cond, known string) ([]string, error) {
		args := []any{cond, known, grace.Milliseconds(), doneTTL(wait).Milliseconds(), string(key)}
		return b.apply(ctx, change{op: "delete", script: deleteScript, keys: keys, args: args, wait: wait})
	})
}
