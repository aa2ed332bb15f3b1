package schedule_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/schedule"
)

// model does random things to a world, and knows each object that was offered and not dropped.
type model struct {
	*world
	batches map[schedule.WorkerID]int
	// fastest has the highest pace of each worker.
	fastest map[schedule.WorkerID]int
	lastID  schedule.WorkerID
	offered map[objects.Key]bool
	done    map[objects.Key]bool
}

var modelNodes = []wire.NodeName{"n1", "n2"}

func (m *model) someWorker(t *rapid.T) schedule.WorkerID {
	if len(m.batches) == 0 {
		t.Skip("there is no worker")
	}
	return rapid.SampledFrom(slices.Sorted(maps.Keys(m.batches))).Draw(t, "worker")
}

func (m *model) addWorker(node wire.NodeName, batch int) schedule.WorkerID {
	m.lastID++
	m.batches[m.lastID] = batch
	m.join(m.lastID, node, batch)
	return m.lastID
}

func (m *model) process(t *rapid.T, id schedule.WorkerID, isBroken bool) bool {
	key := m.step(id, isBroken)
	if key != "" && !isBroken && !strings.Contains(string(key), "bad") {
		if m.done[key] {
			t.Fatalf("%s was processed twice", key)
		}
		m.done[key] = true
	}
	return key != ""
}

// interrupt starts a batch, and then lets something happen that takes all from the worker.
func (m *model) interrupt(t *rapid.T, event func(schedule.WorkerID)) schedule.WorkerID {
	id := m.someWorker(t)
	m.start(id, rapid.IntRange(0, min(m.batches[id], len(m.holds[id]))).Draw(t, "running"))

	event(id)
	delete(m.holds, id)
	m.settle()
	return id
}

func (m *model) actions() map[string]func(*rapid.T) {
	return map[string]func(*rapid.T){
		"offer": func(t *rapid.T) {
			prefix := fmt.Sprint(len(m.offered), rapid.SampledFrom([]string{"good", "good", "bad"}).Draw(t, "kind"))
			count := rapid.IntRange(1, 30).Draw(t, "count")
			for i := range count {
				m.offered[objects.Key(fmt.Sprint(prefix, i))] = true
			}
			m.offer(rapid.SampledFrom(modelNodes).Draw(t, "node"), prefix, count, rapid.Bool().Draw(t, "retry"))
			m.settle()
		},
		"supply": func(t *rapid.T) {
			m.SetSupplying(wire.FrameDBID(rapid.SampledFrom(modelNodes).Draw(t, "node")), rapid.Bool().Draw(t, "supplying"))
			m.settle()
		},
		"bar": func(t *rapid.T) {
			m.SetBarred(m.someWorker(t), wire.FrameDBID(rapid.SampledFrom(modelNodes).Draw(t, "node")), rapid.Bool().Draw(t, "barred"))
			m.settle()
		},
		"join": func(t *rapid.T) {
			m.addWorker(rapid.SampledFrom([]wire.NodeName{"n1", "n2", "n3"}).Draw(t, "node"), rapid.IntRange(1, 4).Draw(t, "batch"))
		},
		"work": func(t *rapid.T) {
			id, isBroken := m.someWorker(t), rapid.Bool().Draw(t, "broken")
			for range rapid.IntRange(1, 25).Draw(t, "steps") {
				m.process(t, id, isBroken)
			}
		},
		"pace": func(t *rapid.T) {
			id, ahead := m.someWorker(t), rapid.SampledFrom([]int{0, 8, 50}).Draw(t, "ahead")
			m.fastest[id] = max(m.fastest[id], ahead)
			m.Pace(id, ahead)
			m.settle()
		},
		"wait":  func(t *rapid.T) { m.sleep(time.Duration(rapid.IntRange(1, 100).Draw(t, "seconds")) * time.Second) },
		"crash": func(t *rapid.T) { delete(m.batches, m.interrupt(t, m.Crash)) },
		"leave": func(t *rapid.T) { delete(m.batches, m.interrupt(t, m.Leave)) },
		"hang": func(t *rapid.T) {
			m.Resume(m.interrupt(t, func(id schedule.WorkerID) { m.TimeOut(id, schedule.Cause{}) }))
			m.settle()
		},
		"": m.check,
	}
}

// check demands that no object has two workers, and no worker too many objects.
func (m *model) check(t *rapid.T) {
	holders := map[objects.Key]schedule.WorkerID{}
	for id, tasks := range m.holds {
		if len(tasks) != m.Holds(id) || len(tasks) > max(3*m.batches[id]+1, m.fastest[id]) {
			t.Fatalf("worker %d has %d objects, and the scheduler knows of %d", id, len(tasks), m.Holds(id))
		}

		for _, task := range tasks {
			if other, isHeld := holders[task.Key]; isHeld || m.done[task.Key] {
				t.Fatalf("worker %d has %s, which is done or with worker %d", id, task.Key, other)
			}
			holders[task.Key] = id
		}
	}
}

// Whatever has happened, healthy workers then bring each object to a result or a stored failure.
func TestSchedulerLosesNoObject(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := &model{world: newWorld(modelNodes...), batches: map[schedule.WorkerID]int{}, offered: map[objects.Key]bool{}, done: map[objects.Key]bool{}}
		m.fastest = map[schedule.WorkerID]int{}
		t.Repeat(m.actions())

		m.SetSupplying("n1", false)
		m.SetSupplying("n2", false)
		for m.Open("n1")+m.Open("n2") > 0 {
			m.addWorker("n3", 1)

			m.sleep(time.Minute)

			hasMoved := m.Open("n1")+m.Open("n2") == 0
			for _, id := range slices.Sorted(maps.Keys(m.batches)) {
				for m.process(t, id, false) {
					hasMoved = true
				}
			}
			if !hasMoved {
				t.Fatalf("%d objects are open, and no worker gets one", m.Open("n1")+m.Open("n2"))
			}
		}

		for key := range m.offered {
			if record, hasFailure := m.stored[key]; hasFailure == m.done[key] || record.State == schedule.Crashed {
				t.Fatalf("%s: got done %v and the failure %+v, want one of them", key, m.done[key], record)
			}
		}
		if done := m.Tally("n1").Done + m.Tally("n2").Done; done != int64(len(m.done)) || m.Waiting("n1")+m.Waiting("n2") != 0 {
			t.Fatalf("got %d done and %d waiting, want %d and 0", done, m.Waiting("n1")+m.Waiting("n2"), len(m.done))
		}
	})
}
