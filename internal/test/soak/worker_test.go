package soak

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
)

// worker simulates a program that writes, reads and decrements frames, and sometimes
// crashes. While it runs, other goroutines may access only its inbox.
type worker struct {
	id      int
	fixture *fixture
	all     []*worker
	api     *client.Client
	db      *client.FrameDB
	cluster *frames.Cluster
	http    *http.Client
	inbox   inbox

	made           uint64
	tokens         int
	crashes        bool // the next call is cut off in the middle
	holds          map[*frame]*hold
	order          []*hold   // for choosing
	log            []*record // not yet on all members
	past           []*record // on all members
	uncertainCalls []uncertainCall
	spent          []spentFrame
	anon           []*frame
	slots          []*record // the last version of each
	versions       []int
}

func newWorker(fx *fixture, id int) (*worker, error) {
	w := &worker{id: id, fixture: fx, holds: map[*frame]*hold{}, slots: make([]*record, 3), versions: []int{1, 1, 1}}
	w.http = &http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", fx.Socket())
	}}}
	return w, w.connect()
}

// connect creates new clients, as a restarted program would.
func (w *worker) connect() error {
	var err error
	if w.api, w.db, err = w.fixture.open(); err != nil {
		return err
	}
	w.cluster, _, err = w.db.Cluster(w.fixture.t.Context(), cam1)
	return err
}

func (w *worker) close() {
	if w.db != nil {
		w.db.Close()
	}
	w.http.CloseIdleConnections()
}

// actions lists a worker's operations. Repeated entries are more likely.
var actions = []func(*worker, *rand.Rand) error{
	(*worker).produce, (*worker).produce, (*worker).produce, (*worker).produce,
	(*worker).overwrite, (*worker).unnamed,
	(*worker).read, (*worker).read, (*worker).read,
	(*worker).decrement, (*worker).decrement, (*worker).decrement, (*worker).decrement,
	(*worker).retain, (*worker).lease, (*worker).lease,
	(*worker).retry, (*worker).retry, (*worker).retry,
	(*worker).actAsOldClient, (*worker).sweep, (*worker).crash,
}

// run performs one action for each random number in plan. It stops if the master dies,
// because earlier actions must then be verified first.
func (w *worker) run(plan []uint64, done func()) error {
	era := w.fixture.era.Load()
	for i, seed := range plan {
		if w.fixture.era.Load() != era {
			return nil
		}
		for _, s := range w.inbox.take() {
			w.hold(s.f).n += s.n
		}
		r := rand.New(rand.NewPCG(seed, uint64(w.id)<<32+uint64(i)))
		if err := actions[r.IntN(len(actions))](w, r); err != nil {
			return fmt.Errorf("worker %d: %w", w.id, err)
		}
		w.fixture.stats.steps.Add(1)
		done()
	}
	return nil
}

func (w *worker) hold(f *frame) *hold {
	h := w.holds[f]
	if h == nil {
		h = &hold{f: f}
		w.holds[f] = h
		w.order = append(w.order, h)
	}
	return h
}

// pickHolds returns up to n holds that have references and satisfy good.
func (w *worker) pickHolds(r *rand.Rand, n int, good func(*hold) bool) []*hold {
	var found []*hold
	if len(w.order) == 0 {
		return nil
	}
	for range 4 * n {
		h := w.order[r.IntN(len(w.order))]
		if len(found) < n && h.n > 0 && w.holds[h.f] == h && !slices.Contains(found, h) && (good == nil || good(h)) &&
			(len(found) == 0 || h.f.source == found[0].f.source) {
			found = append(found, h)
		}
	}
	return found
}

// send sends and records a new request. After a simulated crash, the worker either resends
// it or abandons it. In the latter case sent is false.
func (w *worker) send(r *rand.Rand, rec *record) (sent bool, err error) {
	if !w.crashes {
		return w.sendAll(rec)
	}
	w.crashes = false
	w.fixture.stats.clients.Add(1)
	ctx, cancel := context.WithCancel(w.fixture.t.Context())
	death := time.AfterFunc(time.Duration(r.IntN(4000))*time.Microsecond, cancel)
	err = w.attempt(ctx, rec)
	death.Stop()
	cancel()
	if err != nil && !errors.Is(err, context.Canceled) && !isRetryable(err) {
		return false, fmt.Errorf("cut off: %w", err)
	}
	if r.IntN(3) == 0 { // all of its connections are gone
		w.close()
		if err := w.connect(); err != nil {
			return false, err
		}
	}
	if err != nil && r.IntN(3) == 0 && rec.mayBeLost() {
		w.fixture.stats.uncertain.Add(1)
		return false, nil
	}
	return w.sendAll(rec)
}

// mayBeLost reports whether the request may be abandoned. Its outcome can be determined
// later only if no other worker shares its frames.
func (rec *record) mayBeLost() bool {
	return rec.made != nil || rec.count.alone
}

// sendAll sends the request until it succeeds.
func (w *worker) sendAll(rec *record) (bool, error) {
	if err := w.retryTransient(func(ctx context.Context) error { return w.attempt(ctx, rec) }); err != nil {
		return false, err
	}
	w.log = append(w.log, rec)
	return true, nil
}

// retryTransient retries a call while it fails with a transient error.
func (w *worker) retryTransient(call func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(w.fixture.t.Context(), waitTimeout)
	defer cancel()
	for {
		err := call(ctx)
		if err == nil || !isRetryable(err) || ctx.Err() != nil {
			return err
		}
		select {
		case <-time.After(20 * time.Millisecond):
		case <-ctx.Done():
		}
	}
}

// attempt sends the request once and updates the model.
func (w *worker) attempt(ctx context.Context, rec *record) error {
	when := w.fixture.now()
	var err error
	if rec.made != nil {
		err = rec.made.attempt(ctx, w, when)
	} else {
		err = rec.count.attempt(ctx, w, rec, when)
	}
	if rec.when = when; err == nil && rec.sent.IsZero() {
		rec.sent = time.Now()
	}
	return err
}

// retry resends a completed request, like a client that lost the response. This must
// change nothing.
func (w *worker) retry(r *rand.Rand) error {
	all := w.log
	if r.IntN(2) == 0 {
		all = w.past
	}
	if len(all) == 0 {
		return nil
	}
	rec := all[r.IntN(len(all))]
	if time.Since(rec.sent) > 5*time.Minute || rec.made != nil && rec.made.frames[0].version > 0 {
		return nil // tokens expire after ten minutes, and an older version would overwrite a newer one
	}
	w.fixture.stats.retries.Add(1)
	return w.retryTransient(func(ctx context.Context) error { return w.attempt(ctx, rec) })
}

// crash arranges for the next call to be interrupted.
func (w *worker) crash(*rand.Rand) error {
	w.crashes = true
	return nil
}

// read reads some of the worker's frames.
func (w *worker) read(r *rand.Rand) error {
	holds := w.pickHolds(r, 8, nil)
	if len(holds) == 0 {
		return nil
	}
	var keys []string
	var of []*frame
	var sizes []string
	for _, h := range holds {
		for _, s := range h.f.sizes {
			keys, of, sizes = append(keys, h.f.key.Data(s)), append(of, h.f), append(sizes, s)
		}
	}
	before := w.fixture.now()
	if r.IntN(4) == 0 {
		data, err := w.readByAgent(of[0].source, keys[0])
		return errors.Join(err, w.checkRead(of[0], sizes[0], data, data == nil, before))
	}
	return w.retryTransient(func(ctx context.Context) error {
		batch, err := w.db.GetFramesFrom(ctx, of[0].source, keys)
		if err != nil {
			return err
		}
		defer batch.Release()
		for i, f := range batch.Frames {
			if err := w.checkRead(of[i], sizes[i], f.Data, f.Missing, before); err != nil {
				return err
			}
		}
		return nil
	})
}

func (w *worker) readByAgent(source wire.SourceID, key string) (data []byte, err error) {
	err = w.retryTransient(func(ctx context.Context) error {
		var err error
		if data, err = w.api.ReadFrame(ctx, source, "", key); errors.Is(err, wire.ErrNotFound) {
			data, err = nil, nil
		}
		return err
	})
	return data, err
}

// checkRead checks the result of a read.
func (w *worker) checkRead(f *frame, size string, data []byte, missing bool, before killCounts) error {
	switch {
	case missing && f.visible(before) && f.visible(w.fixture.now()):
		return fmt.Errorf("VIOLATION: %s is missing in size %s, and was acknowledged", f, size)
	case !missing && !bytes.Equal(data, f.data(size)):
		return fmt.Errorf("VIOLATION: %s has wrong bytes in size %s: %.80q", f, size, data)
	}
	return nil
}

// sweep runs a sweep during the other operations, as if the grace period had passed.
func (w *worker) sweep(r *rand.Rand) error {
	if r.IntN(4) > 0 { // a sweep takes as long as a hundred other actions
		return w.read(r)
	}
	return w.retryTransient(func(ctx context.Context) error { return sweepTwice(ctx, w.cluster) })
}

func sweepTwice(ctx context.Context, c *frames.Cluster) error {
	now := time.Now()
	s := frames.NewSweeper(c, frames.SweepConfig{Now: func() time.Time { return now }, Pause: time.Nanosecond})
	for range 2 {
		if _, err := s.Round(ctx, nil); err != nil {
			return err
		}
		now = now.Add(frames.DefaultGrace)
	}
	return nil
}

// own reports whether the worker holds all references to the frame.
func (w *worker) own(h *hold) bool { return h.f.owner == w }

// forget drops holds that have no references left.
func (w *worker) forget() {
	maps.DeleteFunc(w.holds, func(_ *frame, h *hold) bool { return h.n <= 0 && h.extra == 0 })
	w.order = slices.DeleteFunc(w.order, func(h *hold) bool { return w.holds[h.f] != h })
}
