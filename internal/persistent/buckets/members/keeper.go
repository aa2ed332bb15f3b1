package members

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
	"github.com/framedb/framedb/internal/persistent/copies"
)

const (
	// keepEvery is the pause between two looks at a member's debts.
	keepEvery = time.Second
	// keepPause is the least pause after a failure.
	keepPause = 3 * time.Second
	// recountEvery is how often the size of the bucket and the number of missing files are renewed.
	recountEvery = 10 * time.Second
	// hangsAfter is how long a round may take for one page of debts before its member counts as incomplete.
	hangsAfter = 15 * time.Second

	comparing = "it is comparing its files with the database"
)

// Keeper gives the folder of this node's member every body of its bucket, and deletes the dead ones.
// Its methods are safe for concurrent use, but Round must not be called concurrently with itself.
type Keeper struct {
	cfg Config
	log *slog.Logger

	mu    sync.Mutex
	files copies.Files // guarded by mu
	// doubts counts the events after which the folder may lack any file. Guarded by mu.
	doubts int
	// busySince is when a round in progress has last advanced, and otherwise zero. Guarded by mu.
	busySince time.Time

	// walkedAt is the value of doubts before the last whole walk, and 0 before the first.
	walkedAt int
	sizedAt  time.Time
}

// NewKeeper returns a Keeper for one bucket; it starts nothing.
func (s *Service) NewKeeper(log *slog.Logger) *Keeper {
	return &Keeper{cfg: s.cfg, log: log, files: copies.Files{Lacks: comparing}, doubts: 1}
}

// Files returns what the member should report.
func (k *Keeper) Files() copies.Files {
	k.mu.Lock()
	defer k.mu.Unlock()

	// A round that hangs does not see the debts that puts are adding.
	files := k.files
	if files.Lacks == "" && !k.busySince.IsZero() && time.Since(k.busySince) > hangsAfter {
		files.Lacks = "the disk of its files, or the database, does not answer"
	}
	return files
}

func (k *Keeper) setBusy(since time.Time) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.busySince = since
}

// doubt makes the member incomplete until it has walked the bucket again.
func (k *Keeper) doubt(why string, isLost bool) {
	k.mu.Lock()
	defer k.mu.Unlock()

	k.doubts++
	k.files.Lacks, k.files.IsLost = why, isLost
}

func (k *Keeper) currentDoubts() int {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.doubts
}

// lack records what is missing. An empty text means nothing, and is ignored if a doubt has come since the last walk.
func (k *Keeper) lack(what string) {
	k.mu.Lock()
	defer k.mu.Unlock()

	if what != "" || k.doubts == k.walkedAt {
		k.files.Lacks, k.files.IsLost = what, false
	}
}

// Run keeps the folder until ctx ends. current returns the bucket, or nil while this node has nothing to keep.
func (k *Keeper) Run(ctx context.Context, current func() *wire.PersistentInstance) {
	for pause := time.Duration(0); retry.Sleep(ctx, pause); {
		pause = keepEvery
		p := current()
		if p == nil {
			k.doubt(comparing, false)
			continue
		}

		start := time.Now()
		if err := k.Round(ctx, p); err != nil && ctx.Err() == nil {
			k.log.Debug("the member on this node lacks files", "err", err)
			pause = min(max(keepPause, time.Since(start)), time.Minute) // many debts may fail alike
		}
	}
}

// Round works off the member's debts. It first walks the bucket if the folder may be another than before,
// because a restored disk has no debts.
func (k *Keeper) Round(ctx context.Context, p *wire.PersistentInstance) error {
	k.setBusy(time.Now())
	defer k.setBusy(time.Time{})

	dir := k.cfg.Folders.Dir(p)
	k.cfg.Folders.ClaimFolder(p)
	if err := dir.Probe(); err != nil {
		k.doubt(wire.AsError(err).Message, true)
		return err
	}

	err := k.cfg.Catalogs(ctx, p.ID, func(catalog bodies.Catalog) error {
		roster := catalog.Roster(k.cfg.Node)
		if err := k.walkIfInDoubt(ctx, p, dir, roster); err != nil {
			return err
		}

		k.measure(ctx, catalog)
		return (&payment{Keeper: k, dir: dir, roster: roster}).run(ctx)
	})

	if err != nil {
		k.lack(fmt.Sprintf("it cannot complete its files: %s", wire.AsError(err).Message))
	} else {
		k.lack("")
	}
	return err
}

func (k *Keeper) walkIfInDoubt(ctx context.Context, p *wire.PersistentInstance, dir *folders.Dir, roster bodies.Roster) error {
	isListed, err := roster.IsListed(ctx)
	if err != nil || (isListed && k.walkedAt == k.currentDoubts()) {
		return err
	}

	k.doubt(comparing, false)
	doubts := k.currentDoubts()

	var all []wire.NodeName
	for _, m := range p.Members {
		all = append(all, m.Node)
	}
	if err := roster.Enlist(ctx, all); err != nil {
		return err
	}

	dir.ClearIncoming()
	if err := roster.Walk(ctx, dir.HasBody); err != nil {
		return err
	}

	var strays wire.BucketCheck
	if err := dir.FindStrays(ctx, roster.Checker(nil), &strays); err != nil {
		return err
	}
	dir.NoteStrays(&strays)

	k.walkedAt = doubts
	return nil
}

// measure changes the size only when it is wrong by a tenth, because each change is an entry in Raft.
func (k *Keeper) measure(ctx context.Context, catalog bodies.Catalog) {
	if time.Since(k.sizedAt) < recountEvery {
		return
	}
	size, err := catalog.Bytes(ctx)
	if err != nil {
		return // the debts meet the same failure
	}
	k.sizedAt = time.Now()

	k.mu.Lock()
	defer k.mu.Unlock()
	k.files.Size = copies.SizeToReport(k.files.Size, size)
}
