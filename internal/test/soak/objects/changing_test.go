package objects

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/internal/memory/redisstore"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

const (
	writers       = 8
	keysPerWriter = 12
	// stepsPerRound is how many changes each writer makes in one round.
	stepsPerRound = 60
)

// instance is a store under test.
type instance struct {
	id    wire.FrameDBID
	api   *apitest.API
	store *objects.Store
	// large is the smallest size that is not stored as one value.
	large    int
	isBucket bool
}

func TestAnswersHoldWhileObjectsChange(t *testing.T) {
	var agent httpapi.Config
	api := apitest.StartWith(t, func(cfg *httpapi.Config) { agent = *cfg })

	// A small packet makes small parts. Snapshot isolation is the default from MariaDB 11.6 on.
	database := mysqltest.Start(t, "--max-allowed-packet=1M", "--loose-innodb-snapshot-isolation=ON", "--innodb-flush-log-at-trx-commit=0")
	api.Persistent("persistent", database)
	for _, engine := range []string{"mariadb", "sqlite"} {
		t.Setenv("FRAMEDB_TEST_ENGINE", engine)
		api.Bucket(wire.FrameDBID(engine), database)
	}

	cluster := redistest.StartCluster(t, 1)
	api.Cluster("memory", cluster)
	inMemory := redisstore.New(redisstore.Config{Master: fixedMaster{cluster.Master().Client()}, PartSize: redisstore.BlockSize, ReadGrace: 10 * time.Second})

	instances := []instance{
		{id: "mariadb", store: agent.Objects.Store("mariadb"), large: bodies.MaxInline + 1, isBucket: true},
		{id: "sqlite", store: agent.Objects.Store("sqlite"), large: bodies.MaxInline + 1, isBucket: true},
		{id: "persistent", store: agent.Objects.Store("persistent"), large: 1 << 20},
		{id: "memory", store: objects.New(inMemory), large: redisstore.BlockSize + 1},
	}
	random := testkit.Random(t)
	for _, in := range instances {
		in.api = api
		m := newModel(in, random)

		t.Run(string(in.id), func(t *testing.T) {
			t.Parallel()
			m.fill(t)
			testkit.Repeat(t, m.round)
			t.Logf("%d answers during %d changes", m.answers.Load(), m.changes.Load())
		})
	}
}

// model changes the objects of one instance, and knows what they have been.
type model struct {
	instance
	keys    []objects.Key
	writers []*writer
	history *history
	noise   []byte

	answers, changes atomic.Int64
}

// writer is one client. Only its first key gets large objects, and only the later half of its keys is ever deleted.
type writer struct {
	*model
	keys   []objects.Key
	random *rand.Rand
}

func newModel(in instance, random *rand.Rand) *model {
	m := &model{instance: in, noise: testkit.Noise("changing", in.large+1<<20)}
	for i := range writers {
		w := &writer{model: m, random: rand.New(rand.NewPCG(random.Uint64(), 0))}
		for n := range keysPerWriter {
			w.keys = append(w.keys, objects.Key(fmt.Sprintf("%02d/%d", n, i)))
		}

		m.writers = append(m.writers, w)
		m.keys = append(m.keys, w.keys...)
	}

	m.history = newHistory(m.keys)
	return m
}

func (m *model) fill(t *testing.T) {
	for _, w := range m.writers {
		for _, key := range w.keys {
			if err := w.put(t.Context(), key, 100); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func (w *writer) put(ctx context.Context, key objects.Key, size int) error {
	data := w.noise[w.random.IntN(len(w.noise)-size):][:size]

	return w.history.change(key, stateOf(data), func() error {
		_, err := w.store.Put(ctx, key, bytes.NewReader(data), objects.PutOptions{})
		return err
	})
}

// step makes one change, and sometimes sweeps. It often moves an object across the size at which its layout changes.
func (w *writer) step(ctx context.Context) error {
	defer w.changes.Add(1)

	if w.random.IntN(8) == 0 {
		if err := w.sweep(ctx); err != nil {
			return err
		}
	}

	if w.random.IntN(3) == 0 {
		sizes := []int{0, 100, 100 << 10, 150 << 10, w.large - 1, w.large}
		return w.put(ctx, w.keys[0], sizes[w.random.IntN(len(sizes))])
	}

	n := w.random.IntN(len(w.keys))
	key := w.keys[n]
	if n >= len(w.keys)/2 && w.history.exists(key) && w.random.IntN(2) == 0 {
		return w.history.change(key, state{}, func() error { return w.store.Delete(ctx, key, objects.Condition{}) })
	}

	sizes := []int{0, 1, 100, 2000, 20_000, 150 << 10}
	return w.put(ctx, key, sizes[w.random.IntN(len(sizes))])
}

// sweep frees the bodies of a bucket at once, because their readers have open files.
func (m *model) sweep(ctx context.Context) error {
	ages := objects.SweepAges{Abandoned: time.Hour, Replaced: time.Minute}
	if m.isBucket {
		ages.Replaced = 0
	}

	_, err := m.store.Sweep(ctx, ages)
	return err
}

// round checks each kind of answer while the writers run, and once more after they have stopped.
func (m *model) round(t *testing.T) {
	readers := m.readers(t)

	var isOver atomic.Bool
	var reading sync.WaitGroup
	for _, r := range readers {
		reading.Go(func() {
			for !isOver.Load() && !t.Failed() {
				m.ask(t, r)
			}
		})
	}

	var writing sync.WaitGroup
	for _, w := range m.writers {
		writing.Go(func() {
			for n := 0; n < stepsPerRound && !t.Failed(); n++ {
				if err := w.step(t.Context()); err != nil {
					t.Errorf("a change: %v", err)
				}
			}
		})
	}

	writing.Wait()
	isOver.Store(true)
	reading.Wait()

	for _, r := range readers {
		m.ask(t, r)
	}
}

func (m *model) ask(t *testing.T, r reader) {
	if err := r.check(t.Context()); err != nil {
		t.Errorf("%s: %v", r.name, err)
	}
	m.answers.Add(1)
}
