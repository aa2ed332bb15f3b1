package soak

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
)

// via is a transport for frames or decrements.
type via int

const (
	viaAgent  via = iota // the Go client, through the agent's socket
	viaRedis             // the Go client, straight to Redis
	viaHTTP              // a plain HTTP call with one frame
	viaList              // a queue
	viaStream            // a queue
)

// produced is a batch of frames that was sent.
type produced struct {
	via    via
	source wire.SourceID
	frames []*frame
}

// newFrame creates a frame whose references belong either to this worker or to all
// workers.
func (w *worker) newFrame(r *rand.Rand, source wire.SourceID, level ingest.Level) (*frame, []share) {
	w.made++
	f := &frame{key: wire.NewFrameKey(source, uint64(w.id), w.fixture.checks, w.made), source: source, level: level}
	f.sizes = allSizes[r.IntN(len(allSizes)):]
	if w.made%3 == 0 {
		f.owner = w
	}
	shares := make([]share, len(w.all))
	for range 1 + r.IntN(5) {
		i := w.id
		if f.owner == nil {
			i = r.IntN(len(w.all))
		}
		shares[i].f = f
		shares[i].n++
		f.count++
	}
	return f, shares
}

// produce sends new frames, and distributes their references once they are acknowledged.
func (w *worker) produce(r *rand.Rand) error {
	p := &produced{via: via(r.IntN(5)), source: []wire.SourceID{cam1, cam2, cam3}[r.IntN(3)]}
	level := []ingest.Level{received, master, replicated, durable}[r.IntN(4)]
	n := 1 + r.IntN(6)
	switch p.via {
	case viaRedis:
		level = []ingest.Level{master, replicated}[r.IntN(2)]
	case viaHTTP:
		n = 1
	case viaList:
		p.source, level = cam2, durable // it waits in Redis as it would in the spool
	case viaStream:
		p.source, level = cam3, durable
	}
	var shares [][]share
	for range n {
		f, s := w.newFrame(r, p.source, level)
		if p.via == viaHTTP {
			f.sizes = f.sizes[:1]
		}
		p.frames, shares = append(p.frames, f), append(shares, s)
	}
	w.fixture.stats.frames.Add(int64(n))
	sent, err := w.send(r, &record{made: p})
	if err != nil {
		return err
	}
	if !sent {
		w.uncertainCalls = append(w.uncertainCalls, uncertainCall{made: p.frames})
		return nil
	}
	for _, of := range shares {
		for i, s := range of {
			if s.n > 0 {
				w.all[i].inbox.put(s)
			}
		}
	}
	return nil
}

// overwrite writes a new version of a key, and the last version wins. All versions go
// through one agent, because order is guaranteed only per agent.
func (w *worker) overwrite(r *rand.Rand) error {
	n := r.IntN(len(w.slots))
	f := &frame{key: wire.NewFrameKey(cam1, uint64(w.id), 1<<40+w.fixture.checks, uint64(n)), source: cam1, sizes: allSizes, count: 1, version: w.versions[n]}
	f.level = []ingest.Level{received, master, replicated, durable}[r.IntN(4)]
	w.versions[n]++
	w.fixture.stats.frames.Add(1)
	rec := &record{made: &produced{via: viaAgent, source: cam1, frames: []*frame{f}}}
	if _, err := w.sendAll(rec); err != nil {
		return err
	}
	w.slots[n] = rec
	return nil
}

// unnamed sends frames that have an ID and no key.
func (w *worker) unnamed(r *rand.Rand) error {
	p := &produced{via: viaAgent, source: anon}
	level := []ingest.Level{received, master, replicated, durable}[r.IntN(4)]
	for range 1 + r.IntN(3) {
		w.made++
		id := wire.RequestID(fmt.Sprintf("%d.%d.%d", w.fixture.checks, w.id, w.made))
		p.frames = append(p.frames, &frame{source: anon, id: id, sizes: allSizes[:1], count: 1, level: level})
	}
	w.fixture.stats.frames.Add(int64(len(p.frames)))
	sent, err := w.send(r, &record{made: p})
	if err == nil && !sent {
		w.uncertainCalls = append(w.uncertainCalls, uncertainCall{made: p.frames})
	} else if err == nil {
		w.anon = append(w.anon, p.frames...)
	}
	return err
}

// attempt sends the frames once and updates the model.
func (p *produced) attempt(ctx context.Context, w *worker, when killCounts) error {
	levels, err := p.deliver(ctx, w)
	if err != nil {
		return err
	}
	if w.fixture.now().era != when.era {
		when.era = -1 // it is unknown which master has them
	}
	for i, f := range p.frames {
		before := f.st.Load()
		f.st.Store(&guarantees{when: when, level: levels[i], fenced: before != nil && before.fenced})
	}
	return nil
}

// deliver returns the level that each frame reached.
func (p *produced) deliver(ctx context.Context, w *worker) ([]ingest.Level, error) {
	fs := make([]ingest.Frame, len(p.frames))
	levels := make([]ingest.Level, len(p.frames))
	for i, f := range p.frames {
		fs[i], levels[i] = f.wire(), durable
	}
	switch p.via {
	case viaRedis:
		results, err := w.db.StoreOnce(ctx, p.source, fs, optionsOf(p.frames[0].level))
		return p.levels(results, err)
	case viaHTTP:
		return p.post(ctx, w, &fs[0])
	case viaList, viaStream:
		return levels, p.push(ctx, w, fs)
	}
	results, err := w.api.Ingest(ctx, p.source, fs, client.IngestOptions{Level: p.frames[0].level})
	return p.levels(results, err)
}

func (p *produced) levels(results []ingest.Result, err error) ([]ingest.Level, error) {
	if err != nil {
		return nil, err
	}
	levels := make([]ingest.Level, len(results))
	for i, r := range results {
		if r.Error != nil {
			return nil, r.Error
		}
		if key := p.frames[i].key; key != (wire.FrameKey{}) && r.Frame != key.String() {
			return nil, fmt.Errorf("%s was answered as %s", key, r.Frame)
		}
		levels[i] = r.Level
	}
	return levels, nil
}

// post sends one size of one frame over plain HTTP.
func (p *produced) post(ctx context.Context, w *worker, f *ingest.Frame) ([]ingest.Level, error) {
	q := url.Values{"frame": {f.Key.String()}, "size": {f.Sizes[0].Name}, "count": {fmt.Sprint(*f.Count)}, "ack": {p.frames[0].level.String()}}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://agent/v1/ingest/"+string(p.source)+"?"+q.Encode(), bytes.NewReader(f.Sizes[0].Data))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/octet-stream")
	res, err := w.http.Do(req)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if err != nil {
		return nil, err
	}
	if res.StatusCode != http.StatusOK {
		var failure wire.Error
		if json.Unmarshal(text, &failure) != nil || failure.Code == "" {
			return nil, fmt.Errorf("status %d: %s", res.StatusCode, text)
		}
		return nil, &failure
	}
	var a struct {
		Result ingest.Answer `json:"result"`
		ingest.Answer
	}
	if err := json.Unmarshal(text, &a); err != nil {
		return nil, err
	}
	if len(a.Results) != 1 {
		return nil, fmt.Errorf("answered %s", text)
	}
	return p.levels(a.Results, nil)
}

// push puts the frames into a queue.
func (p *produced) push(ctx context.Context, w *worker, fs []ingest.Frame) error {
	rdb, err := w.cluster.Redis(ctx)
	if err != nil {
		return err
	}
	_, err = rdb.TxPipelined(ctx, func(pipe redis.Pipeliner) error {
		for i := range fs {
			var text bytes.Buffer
			fs[i].Write(&text)
			if p.via == viaList {
				pipe.LPush(ctx, frameList, text.Bytes())
			} else {
				pipe.XAdd(ctx, &redis.XAddArgs{Stream: frameStream, Values: []any{"frame", text.Bytes()}})
			}
		}
		return nil
	})
	return transient(err)
}

// transient marks an error from a plain Redis or HTTP call as retryable.
func transient(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", wire.ErrUnavailable, err)
}

// isRetryable reports whether err is retryable.
func isRetryable(err error) bool {
	var netErr *url.Error
	for _, e := range []error{wire.ErrUnavailable, wire.ErrOutcomeUnknown, wire.ErrOverloaded, wire.ErrNoLeader, context.DeadlineExceeded} {
		if errors.Is(err, e) {
			return true
		}
	}
	return errors.As(err, &netErr)
}
