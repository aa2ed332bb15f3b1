package groups

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framewrite"
	"github.com/framedb/framedb/internal/memory/redismaster"
	"github.com/framedb/framedb/internal/test/testkit"
)

// Steps that write frames.
var (
	plainWrites = []step{
		{10, writeStep(func(s *scenario, src *source) bool { s.writeDirectly(src, src.clusters()); return true })},
		{2, writeStep((*scenario).writeAsRelease)},
		{2, writeStep((*scenario).writePlainKeys)},
		{4, writeStep(func(s *scenario, src *source) bool {
			s.ingest(src, pick(s, s.running()...), ingest.Master)
			return true
		})},
	}
	oddWrites = []step{
		{3, writeStep((*scenario).writeOddFields)},
		{1, writeStep((*scenario).writeGarbled)},
	}
)

// writeStep returns a step that writes to a random source.
func writeStep(write func(*scenario, *source) bool) func(*scenario) bool {
	return func(s *scenario) bool {
		src, ok := pickIf(s, s.sources, func(src *source) bool { return len(src.on) > 0 })
		return ok && write(s, src)
	}
}

func (src *source) clusters() []wire.ClusterName { return slices.Sorted(maps.Values(src.on)) }

// newFrame returns the source's next frame, which is not written yet.
func (s *scenario) newFrame(src *source) *frame {
	f := &frame{key: wire.NewFrameKey(src.id, 0, 0, uint64(len(src.frames))), sizes: map[string][]byte{}}
	sizes := []string{small, large}
	if s.oneIn(4) && !src.allSizes {
		sizes = sizes[:1]
	}
	for _, size := range sizes {
		f.sizes[size] = fmt.Appendf(nil, "%s %x", f.key.Data(size), s.rand.Uint64())
	}
	return f
}

// pairs returns the frame's keys and values, the count first.
func (f *frame) pairs() []frames.Pair {
	pairs := []frames.Pair{{Key: f.key.Count(), Value: []byte("1")}}
	for _, size := range slices.Sorted(maps.Keys(f.sizes)) {
		pairs = append(pairs, frames.Pair{Key: f.key.Data(size), Value: f.sizes[size]})
	}
	return pairs
}

func (s *scenario) written(src *source, f *frame, mode string) {
	src.frames = append(src.frames, f)
	s.logf("write %s %s, %d sizes", f.key, mode, len(f.sizes))
}

// store writes a frame as the Go client does. A frame that is refused for its fields is not owed.
func (s *scenario) store(src *source, f *frame, to []wire.ClusterName) {
	s.t.Helper()
	for _, name := range to {
		s.onMaster(name, "PING", func(ctx context.Context, rdb *redis.Client) error { return rdb.Ping(ctx).Err() })
		a := frames.Announcement{Frame: f.key, Time: f.fields.Time, Sizes: slices.Sorted(maps.Keys(f.sizes)), Format: f.fields.Format, Meta: []byte(f.fields.Meta)}
		_, err := framewrite.StoreAnnounced(s.t.Context(), (*redismaster.Client)(s.clusters[name]), f.pairs(), a, framewrite.Options{})
		if errors.Is(err, wire.ErrInvalidArgument) || errors.Is(err, wire.ErrTooLarge) {
			s.logf("refused: %.80q", err)
			return
		}
		s.must(err)
	}
	s.written(src, f, fmt.Sprint("to ", to))
}

func (s *scenario) writeDirectly(src *source, to []wire.ClusterName) {
	s.t.Helper()
	for range 1 + s.rand.IntN(3) {
		s.store(src, s.newFrame(src), to)
	}
}

func (s *scenario) writeOddFields(src *source) bool {
	f := s.newFrame(src)
	f.fields.Time = pick(s, time.Time{}, time.UnixMilli(0), time.UnixMilli(-1), time.UnixMilli(1798201261123), time.UnixMilli(1<<62))
	f.fields.Format = pick(s, "", "gray", "-", "/../../notes.txt", "a b", "\x1b[2J")
	f.fields.Meta = pick(s, "", "0", `""`, `{"a b":["ü\n",1e3]}`, "{\n}", `"\u001b[2J"`, "\"\xff\"", strings.Repeat("[", 2000)+strings.Repeat("]", 2000))
	s.logf("fields %.100q", fmt.Sprint(f.fields.Time.UnixMilli(), f.fields.Format, f.fields.Meta))
	s.store(src, f, src.clusters())
	return true
}

// writeAsRelease writes with the command of the latest release, which brings its own Lua library.
func (s *scenario) writeAsRelease(src *source) bool {
	f := s.newFrame(src)
	f.fields.Time = time.UnixMilli(1798201261000)
	args := []string{"frame", "put", string(src.id), "--together", "--frame", fmt.Sprint(f.key.Number), "--time", f.fields.Time.Format(time.RFC3339)}
	for size, data := range f.sizes {
		file := filepath.Join(s.t.TempDir(), size)
		s.must(os.WriteFile(file, data, 0o600))
		args = append(args, "--size", size, file)
	}
	for tag := range src.on {
		if out, err := s.command(pick(s, s.running()...), s.release, append(args, "--node-tag", string(tag))...).CombinedOutput(); err != nil {
			s.t.Fatalf("framedb %v: %v: %s", args, err, out)
		}
	}
	s.written(src, f, "with the release")
	return true
}

// writePlainKeys writes as a program that knows only Redis. The cluster's owner announces the frame.
func (s *scenario) writePlainKeys(src *source) bool {
	if len(s.running()) < len(s.nodes) {
		return false
	}
	f, mode := s.newFrame(src), pick(s, "at once", "count first", "count last")
	if mode == "count first" { // the first size that arrives completes such a frame
		delete(f.sizes, large)
	}
	pairs := f.pairs()
	commands := map[string][][]frames.Pair{"at once": {pairs}, "count first": {pairs[:1], pairs[1:]}, "count last": {pairs[1:], pairs[:1]}}[mode]
	s.written(src, f, "as plain keys, "+mode)
	for _, name := range src.clusters() {
		for _, command := range commands {
			s.must(s.clusters[name].Put(s.t.Context(), command, frames.PutOptions{}))
		}
	}
	s.waitAnnounced(src, f)
	return true
}

// waitAnnounced keeps later frames from overtaking one that the owner announces.
func (s *scenario) waitAnnounced(src *source, f *frame) {
	s.t.Helper()
	for _, name := range src.clusters() {
		s.onMaster(name, f.key.String()+" is announced", func(ctx context.Context, rdb *redis.Client) error {
			mark, err := rdb.Do(ctx, "PEXPIRETIME", f.key.Count()).Int64()
			if err == nil && mark == -1 {
				err = errors.New("its count has no mark")
			}
			return err
		})
	}
}

// writeGarbled announces a frame with fields that FrameDB's clients would refuse.
func (s *scenario) writeGarbled(src *source) bool {
	f := s.newFrame(src)
	f.garbled = true
	when, rest := pick(s, "0", "-1236597", "1e+30", "nan", ""), pick(s, "", "- {", "\x1b[2J \xff", "- "+strings.Repeat("[", 5000))
	for _, name := range src.clusters() {
		s.onMaster(name, "announce", func(ctx context.Context, rdb *redis.Client) error {
			function, err := newestFunction(ctx, rdb, "group_announce")
			if err != nil {
				return err
			}
			_, err = rdb.TxPipelined(ctx, func(p redis.Pipeliner) error {
				for _, pair := range f.pairs() {
					p.Set(ctx, pair.Key, pair.Value, 0)
				}
				p.FCall(ctx, function, nil, f.key.String(), when, strings.Join(slices.Sorted(maps.Keys(f.sizes)), ","), rest)
				return nil
			})
			if _, refused := errors.AsType[redis.Error](err); refused { // the keys are stored all the same
				return nil
			}
			return err
		})
	}
	s.written(src, f, fmt.Sprintf("with the time %q and the text %.20q", when, rest))
	s.waitAnnounced(src, f)
	return true
}

// newestFunction returns the name of a Lua function in the newest library, as Python writers find it.
func newestFunction(ctx context.Context, rdb *redis.Client, name string) (newest string, err error) {
	libraries, err := rdb.FunctionList(ctx, redis.FunctionListQuery{}).Result()
	for _, library := range libraries {
		for _, f := range library.Functions {
			if strings.Contains(f.Name, name) && (len(f.Name) > len(newest) || len(f.Name) == len(newest) && f.Name > newest) {
				newest = f.Name
			}
		}
	}
	if err == nil && newest == "" {
		err = fmt.Errorf("no library has %s", name)
	}
	return newest, err
}

// nextIngested returns a source's next frame for ingestion, and counts it as written.
func (s *scenario) nextIngested(src *source, mode string) ingest.Frame {
	f := s.newFrame(src)
	in := ingest.Frame{Key: f.key}
	for _, size := range slices.Sorted(maps.Keys(f.sizes)) {
		in.Sizes = append(in.Sizes, ingest.Size{Name: size, Data: f.sizes[size]})
	}
	s.written(src, f, mode)
	return in
}

// ingest sends frames through an agent. Unless the level is Master, they may still be in its spool.
func (s *scenario) ingest(src *source, at *node, promise ingest.Promise) {
	s.t.Helper()
	var batch []ingest.Frame
	for range 1 + s.rand.IntN(3) {
		batch = append(batch, s.nextIngested(src, fmt.Sprintf("through %s, level %s", at.Name, promise)))
	}
	s.must(retryTransient(func() error { // ingestion stores a repeated frame once
		results, err := at.api.Ingest(s.t.Context(), src.id, batch, client.IngestOptions{Level: ingest.Level{Promise: promise}})
		for _, r := range results {
			if r.Error != nil {
				return r.Error
			}
		}
		return err
	}))
}

// waitSpool waits until an agent has stored all frames that it has accepted.
func (s *scenario) waitSpool(at *node) {
	s.t.Helper()
	testkit.Until(s.t, "the spool is empty", func() error {
		status, err := at.api.IngestStatus(s.t.Context(), "")
		if err == nil && (status.SpoolFrames > 0 || status.MemoryBytes > 0) {
			err = fmt.Errorf("%+v", status)
		}
		return err
	})
}
