package members_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
)

const (
	modelWriters, modelKeys, modelSteps = 4, 5, 12
	// faultsPerRound has each kind of fault once. A round then begins with a new bucket.
	faultsPerRound = 6
)

// TestMembersSurviveOneFaultAtATime changes objects, and lets the keepers work, while one member has a fault.
// After each fault, each member's own folder must have each acknowledged object, and no other file.
func TestMembersSurviveOneFaultAtATime(t *testing.T) {
	testkit.Slow(t)
	t.Setenv("FRAMEDB_TEST_ENGINE", "mariadb")
	database, random := buckettest.StartDatabase(t), testkit.Random(t)

	testkit.Repeat(t, func(t *testing.T) {
		m := &membersModel{trio: newTrio(t, database), random: random}
		for i := range m.ledgers {
			m.ledgers[i] = map[objects.Key]bool{}
		}

		m.underLoad(func() {})
		for _, kind := range random.Perm(faultsPerRound) {
			m.fault(kind, random.IntN(len(m.nodes)))
			m.sweep()
			m.settle()
			m.wantFiles(m.keys()...)
		}
	})
}

type membersModel struct {
	*trio
	random *rand.Rand
	// ledgers has the existing keys of each writer.
	ledgers [modelWriters]map[objects.Key]bool
	moves   int
}

func (m *membersModel) keys() (keys []objects.Key) {
	for _, ledger := range m.ledgers {
		keys = slices.AppendSeq(keys, maps.Keys(ledger))
	}
	slices.Sort(keys)
	return keys
}

func (m *membersModel) fault(kind, i int) {
	victim := m.nodes[i]
	switch kind {
	case 0: // an outage
		m.underLoad(func() { victim.isDown.Store(true) })
		m.underLoad(func() { victim.isDown.Store(false) })
	case 1: // a wiped disk, and a move to the same node
		noError(m, os.RemoveAll(victim.Path()))
		m.underLoad(func() { m.place(victim) })
	case 2: // a move
		m.moves++
		m.underLoad(func() { m.move(i, wire.NodeName(fmt.Sprint("m", m.moves))) })
	case 3: // an older disk, which lacks some files
		for _, path := range m.someFiles(victim) {
			noError(m, os.Remove(path))
		}
		victim.restart()
		m.underLoad(func() {})
	case 4: // bit rot
		for _, path := range m.someFiles(victim) {
			buckettest.FlipBit(m, path)
		}
		m.underLoad(func() { noError(m, m.check(victim).Err()) })
	case 5: // a disk that is unmounted for a while
		away := filepath.Join(m.TempDir(), "away")
		noError(m, os.Rename(victim.Path(), away))
		m.underLoad(func() {})
		m.underLoad(func() { noError(m, os.Rename(away, victim.Path())) })
	}
}

func (m *membersModel) someFiles(n *trioNode) (paths []string) {
	for _, key := range m.keys() {
		if m.random.IntN(2) == 0 {
			paths = append(paths, m.fileOf(n, key))
		}
	}
	return paths
}

// underLoad calls event in the middle of the writers' steps, while the keepers and the sweep run.
func (m *membersModel) underLoad(event func()) {
	ctx, cancel := context.WithCancel(m.Context())
	var keepers, writers sync.WaitGroup
	defer keepers.Wait()
	defer cancel()

	pace := make([]chan struct{}, len(m.nodes))
	for i := range pace {
		pace[i] = make(chan struct{}, 1)
		keepers.Go(func() { m.keep(ctx, i, pace[i]) })
	}

	halfway := make(chan struct{})
	for w := range modelWriters {
		random := rand.New(rand.NewPCG(m.random.Uint64(), 0))
		writers.Go(func() {
			for step := range modelSteps {
				if err := m.step(w, random); err != nil {
					m.Errorf("writer %d: %v", w, err)
				}
				if w == 0 && step == modelSteps/2 {
					close(halfway)
				}

				select {
				case pace[random.IntN(len(pace))] <- struct{}{}:
				default:
				}
			}
		})
	}

	defer writers.Wait()
	<-halfway
	event()
}

// keep gives the member in one place a round for each signal. A member with a fault may fail.
func (m *membersModel) keep(ctx context.Context, place int, pace <-chan struct{}) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-pace:
		}

		row, n := m.row(), m.all()[place]
		if !n.isDown.Load() && row.Members[place].Node == n.name {
			_ = n.keeper.Round(m.Context(), row)
		}
	}
}

func (m *membersModel) step(w int, random *rand.Rand) error {
	ledger := m.ledgers[w]
	key := objects.Key(fmt.Sprintf("%d/%d", w, random.IntN(modelKeys)))

	switch action := random.IntN(6); {
	case action == 0:
		_, err := m.store.Sweep(m.Context(), objects.SweepAges{Abandoned: objects.DefaultSweepAges().Abandoned})
		return err
	case action == 1 && ledger[key]:
		delete(ledger, key)
		return m.store.Delete(m.Context(), key, objects.Condition{})
	case action == 2 && ledger[key]:
		got, err := m.get(key)
		if err == nil && !bytes.Equal(got, contentOf(key)) {
			return errors.New("got wrong bytes")
		}
		return err
	}

	ledger[key] = true
	_, err := m.store.Put(m.Context(), key, bytes.NewReader(contentOf(key)), objects.PutOptions{})
	return err
}
