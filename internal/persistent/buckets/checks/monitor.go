package checks

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
	"github.com/framedb/framedb/internal/persistent/copies"
)

const (
	// lookInterval is how long a finding may lag behind the database and the disk.
	lookInterval = 5 * time.Second
	// lookTimeout limits the query of one bucket.
	lookTimeout = 5 * time.Second
	// maxCounted limits the marked objects that a look reads.
	maxCounted = 1000
	// slowInterval is the pause between the steps of the slow check. Each writes one row.
	slowInterval = 5 * time.Minute
	// maxSlowStep limits the time that one step makes up for, as after the agent was frozen.
	maxSlowStep = time.Hour
)

// Monitor runs the slow check of the buckets that this node owns, and reports their damage and the
// folders that belong to no bucket. It is safe for concurrent use.
type Monitor struct {
	service *Service
	log     *slog.Logger

	damagedObjects *prometheus.GaugeVec
	damagedPages   *prometheus.GaugeVec
	checkedBytes   *prometheus.CounterVec

	mu       sync.Mutex
	damaged  map[wire.FrameDBID][]objects.Key // guarded by mu; replaced, never changed
	orphans  []folders.Orphan                 // likewise
	passes   map[wire.FrameDBID]recordPass    // likewise
	refusals []wire.Finding                   // likewise
	strays   []wire.Finding                   // likewise
}

// NewMonitor returns a Monitor; it starts nothing.
func NewMonitor(service *Service, metrics prometheus.Registerer, log *slog.Logger) *Monitor {
	factory := promauto.With(metrics)
	return &Monitor{
		service: service, log: log,
		damagedObjects: factory.NewGaugeVec(prometheus.GaugeOpts{
			Name: "framedb_bucket_damaged_objects", Help: "Objects that are marked as damaged in a bucket of this agent, up to 1,000."}, []string{"bucket"}),
		damagedPages: factory.NewGaugeVec(prometheus.GaugeOpts{
			Name: "framedb_bucket_database_damaged", Help: "1 if this agent has met a damaged page in the database of a bucket."}, []string{"bucket"}),
		checkedBytes: factory.NewCounterVec(prometheus.CounterOpts{
			Name: "framedb_bucket_checked_bytes_total", Help: "Bytes of the objects that the slow check found intact, damaged or unreachable."}, []string{"bucket", "result"}),
	}
}

// Run returns when ctx has ended.
func (m *Monitor) Run(ctx context.Context) {
	var slow sync.WaitGroup
	defer slow.Wait()

	slow.Go(func() {
		// The difference of two readings uses the monotonic clock, so a jump of the date changes nothing.
		for last := time.Now(); retry.Sleep(ctx, slowInterval); {
			now := time.Now()
			m.Step(ctx, min(now.Sub(last), maxSlowStep))
			last = now
		}
	})

	slow.Go(func() {
		for retry.Sleep(ctx, retry.NextTick(lookInterval)) {
			m.Record(ctx, time.Now())
		}
	})

	slow.Go(func() {
		for retry.Sleep(ctx, retry.NextTick(lookInterval)) {
			m.service.recheckReads(ctx)
		}
	})

	slow.Go(func() {
		for retry.Sleep(ctx, retry.NextTick(lookInterval)) {
			m.service.recheckDatabases(ctx)
		}
	})

	// After a lost Raft log, the first status should name the folders already.
	m.Look(ctx)
	for retry.Sleep(ctx, retry.NextTick(lookInterval)) {
		m.Look(ctx)
	}
}

// owned returns the buckets of which this node is the owner.
func (m *Monitor) owned() (list []*wire.PersistentInstance) {
	for _, p := range m.service.cfg.View().PersistentInstances() {
		if p.Layout().IsBucket() && p.Status.Owner == m.service.cfg.Node && p.Status.Phase != wire.PhaseRemoving {
			list = append(list, p)
		}
	}
	return list
}

// kept is like owned. Of the buckets with three copies of their files, it has those with a complete member here.
func (m *Monitor) kept() []*wire.PersistentInstance {
	isOnMembers := func(p *wire.PersistentInstance) bool { return p.Layout().Kind == wire.FilesOnMembers }

	list := slices.DeleteFunc(m.owned(), isOnMembers)
	for _, p := range m.service.cfg.View().PersistentInstances() {
		if own, _ := copies.MemberOn(p, m.service.cfg.Node); isOnMembers(p) && own.Complete && p.Status.Phase != wire.PhaseRemoving {
			list = append(list, p)
		}
	}
	return list
}

// Step advances the slow check of each bucket.
func (m *Monitor) Step(ctx context.Context, elapsed time.Duration) {
	for _, p := range m.kept() {
		if m.service.cfg.IsIdle(p) {
			continue
		}
		if !findings.Answers(p) || m.service.cfg.Probe(ctx, p) != nil {
			continue // that has a finding of its own
		}

		err := m.service.cfg.Catalogs(ctx, p.ID, func(catalog bodies.Catalog) error {
			checker := m.service.checkerOf(p, catalog, func(entry bodies.Entry) {
				m.log.Warn("the slow check has found a bad copy, which is being replaced", "framedb_id", p.ID, "key", entry.Key)
			})
			checker = folders.Recording(checker, m.service.cfg.Folders.Dir(p), func(entry bodies.Entry, err error) { m.observeRecord(p.ID, entry, err) })
			return CheckSlowly(ctx, checker, elapsed, func(entry bodies.Entry, err error) { m.observe(p.ID, entry, err) })
		})
		if err != nil && ctx.Err() == nil {
			m.log.Warn("the slow check of a bucket was interrupted, and will go on", "framedb_id", p.ID, "err", err)
		}
	}
}

func (m *Monitor) observe(id wire.FrameDBID, entry bodies.Entry, err error) {
	result := "intact"
	switch {
	case errors.Is(err, wire.ErrNotFound):
		return
	case errors.Is(err, wire.ErrCorrupt):
		result = "damaged"
		m.log.Warn("the slow check has found a damaged object", "framedb_id", id, "key", entry.Key, "err", err)
	case err != nil:
		result = "unreachable"
	}

	m.checkedBytes.WithLabelValues(string(id), result).Add(float64(entry.Size))
}

// Look renews the findings. It must not be called concurrently.
func (m *Monitor) Look(ctx context.Context) {
	m.mu.Lock()
	before, orphans := m.damaged, m.orphans
	m.mu.Unlock()

	damaged := map[wire.FrameDBID][]objects.Key{}
	for _, p := range m.owned() {
		damaged[p.ID] = before[p.ID] // a database that does not answer has repaired nothing
		if m.service.cfg.IsIdle(p) {
			continue
		}

		if keys, err := m.marked(ctx, p); err == nil {
			damaged[p.ID] = keys
		}
		m.damagedObjects.WithLabelValues(string(p.ID)).Set(float64(len(damaged[p.ID])))
	}

	for id := range before {
		if _, stillOwned := damaged[id]; !stillOwned {
			m.damagedObjects.DeleteLabelValues(string(id))
			m.damagedPages.DeleteLabelValues(string(id))
			m.checkedBytes.DeletePartialMatch(prometheus.Labels{"bucket": string(id)})
		}
	}

	m.measureDatabases()
	orphans = m.service.cfg.Folders.FindOrphans(ctx, orphans)
	m.service.cfg.Folders.ReleaseUnserved()
	refusals := m.service.cfg.Stores.FindRefusals(ctx)
	strays := m.findStrays()

	m.mu.Lock()
	defer m.mu.Unlock()
	m.damaged, m.orphans = damaged, orphans
	m.refusals, m.strays = refusals, strays
}

// findStrays reports the members on this node whose last walk or check has found strays. A disk that was restored
// has the files of objects that were deleted since. Nothing tells those from the last copy of a lost write, so they stay.
func (m *Monitor) findStrays() (list []wire.Finding) {
	node := m.service.cfg.Node
	for _, p := range m.kept() {
		if dir := m.service.cfg.Folders.Dir(p); dir == nil || !dir.IsMember() || !dir.HasStrays() {
			continue
		}

		list = append(list, wire.Finding{Grade: wire.GradeWarning, Notice: true, Check: findings.FrameDBs, Node: node, Storage: p.ID,
			What:    fmt.Sprintf("the copy of bucket %s on node %s has files that belong to no object, as after its disk was restored", p.ID, node),
			Remedy:  "The check names these strays. Delete those that you do not need, and check again.",
			Command: "framedb bucket check " + string(p.ID)})
	}
	return list
}

// measureDatabases has a series for each bucket of this node, and for any other only while it is damaged.
func (m *Monitor) measureDatabases() {
	for _, p := range m.service.cfg.View().PersistentInstances() {
		switch {
		case m.service.hasDamagedDatabase(p):
			m.damagedPages.WithLabelValues(string(p.ID)).Set(1)
		case p.Layout().IsBucket() && p.Status.Owner == m.service.cfg.Node && p.Status.Phase != wire.PhaseRemoving:
			m.damagedPages.WithLabelValues(string(p.ID)).Set(0)
		default:
			m.damagedPages.DeleteLabelValues(string(p.ID))
		}
	}
}

func (m *Monitor) marked(ctx context.Context, p *wire.PersistentInstance) (keys []objects.Key, err error) {
	if !findings.Answers(p) {
		return nil, wire.ErrUnavailable
	}

	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()

	err = m.service.cfg.Catalogs(ctx, p.ID, func(catalog bodies.Catalog) (err error) {
		keys, err = catalog.Damaged(ctx, maxCounted)
		return err
	})
	return keys, err
}

// Findings returns what the last Look has seen.
func (m *Monitor) Findings() (list []wire.Finding) {
	m.mu.Lock()
	damaged, orphans, passes := m.damaged, m.orphans, m.passes
	list = slices.Concat(m.refusals, m.strays)
	m.mu.Unlock()

	for _, p := range m.owned() {
		if keys := damaged[p.ID]; len(keys) > 0 {
			list = append(list, damageFinding(p.ID, keys))
		}
	}
	for _, p := range m.kept() {
		if failure, isNamed := errors.AsType[folders.UnwrittenRecord](passes[p.ID].err); isNamed {
			list = append(list, recordsFinding(p.ID, failure))
		}
	}

	list = append(list, m.service.readFindings()...)
	list = append(list, m.service.databaseFindings()...)

	return append(list, m.service.cfg.Folders.OrphanFindings(orphans)...)
}

func damageFinding(id wire.FrameDBID, keys []objects.Key) wire.Finding {
	what := fmt.Sprintf("object %q of bucket %s is damaged, and cannot be read", keys[0], id)
	if len(keys) == maxCounted {
		what = fmt.Sprintf("at least %d objects of bucket %s are damaged, and cannot be read; the first is %q", len(keys), id, keys[0])
	} else if len(keys) > 1 {
		what = fmt.Sprintf("%d objects of bucket %s are damaged, and cannot be read; the first is %q", len(keys), id, keys[0])
	}

	return wire.Finding{Grade: wire.GradeWrong, Check: findings.FrameDBs, Storage: id, What: what,
		Remedy:  "Check the bucket, because other objects may be damaged too. Then restore a backup, or replace or delete those objects.",
		Command: "framedb bucket check " + string(id)}
}
