package expiry

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/clocks"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

const (
	// pagesAtOnce bounds one call of Sweep, so that other rules and the sweep of bodies get their turns.
	pagesAtOnce = 50
	// deletedAtOnce is how many objects share a transaction and a question to the leader. An object and
	// those that are derived from it are never split.
	deletedAtOnce = 200
	// confirmationLife is how long the leader's answer allows a commit. It bounds what an agent deletes
	// that loses the leader while its transaction waits for the database.
	confirmationLife = 10 * time.Second
	// beyondKeys sorts after each key, because no key has this byte.
	beyondKeys = "\xff"
)

var (
	errClockInDoubt = errors.New("the database's clock is in doubt")

	// These two have a code, so that the database does not retry them.
	errRuleChanged = wire.Errorf(wire.CodePrecondition, "the rule was changed or removed")
	errTooLate     = wire.Errorf(wire.CodePrecondition, "the database took over %s to delete objects", confirmationLife)
)

// walk is a part of one pass through a rule's folder.
type walk struct {
	cfg *Config
	walkID
	from string // the lowest key that has not been dealt with

	deriver    bodies.Deriver // nil until an object is due
	deleted    int
	isComplete bool
}

func (w *walk) run(ctx context.Context) error {
	for i := 0; i < pagesAtOnce && !w.isComplete; i++ {
		page, now, err := w.nextPage(ctx)
		if err != nil {
			return err
		}

		var due []bodies.Due
		for _, entry := range page {
			if isDue(w.rule, &entry.Info, now) {
				due = append(due, bodies.Due{Entry: entry})
			}
		}
		if err := w.deleteAll(ctx, due); err != nil {
			return err
		}

		w.isComplete = len(page) < objects.MaxPage
		if !w.isComplete {
			w.from = w.after(page[len(page)-1].Key)
		}
	}
	return nil
}

// nextPage also returns a time to judge the page by. That is read afterwards, so a jump of the clock
// is noticed before any object that it has stamped.
func (w *walk) nextPage(ctx context.Context) (page []bodies.Entry, now time.Time, err error) {
	err = w.cfg.Catalogs(ctx, w.bucket, func(c bodies.Catalog) error {
		if page, err = c.List(ctx, w.rule.Prefix(), w.from, objects.MaxPage); err != nil {
			return err
		}

		asked := time.Now()
		if now, err = c.Now(ctx); err != nil {
			return err
		}
		if time.Since(asked) > clocks.MaxLatency || !w.cfg.Trusts(w.bucket, now) {
			return errClockInDoubt
		}
		return nil
	})
	return page, now, err
}

// after returns where a listing goes on. It skips the rest of a link, whose files never expire.
func (w *walk) after(key objects.Key) string {
	for _, folder := range w.cfg.View().LinkFolders(w.bucket) {
		if strings.HasPrefix(string(key), folder) {
			return folder + beyondKeys
		}
	}
	return string(key) + "\x00"
}

func (w *walk) deleteAll(ctx context.Context, due []bodies.Due) (err error) {
	if len(due) > 0 && w.deriver == nil && w.cfg.FindDeriver != nil {
		if w.deriver, err = w.cfg.FindDeriver(ctx, w.cfg.Catalogs, w.bucket); err != nil {
			return err
		}
	}

	for some := range slices.Chunk(due, deletedAtOnce) {
		if w.deriver != nil {
			if err := w.deriver.AddDerived(ctx, some); err != nil {
				return err
			}
		}

		for len(some) > 0 {
			n := fitting(some)
			err := w.delete(ctx, some[:n])
			if errors.Is(err, wire.ErrDiskFull) {
				err = w.deleteSingly(ctx, some[:n])
			}
			if err != nil {
				return err
			}
			some = some[n:]
		}
	}
	return nil
}

// deleteSingly makes progress on a disk that has no room for a larger transaction.
func (w *walk) deleteSingly(ctx context.Context, due []bodies.Due) error {
	for one := range slices.Chunk(due, 1) {
		if err := w.delete(ctx, one); err != nil {
			return err
		}
	}
	return nil
}

// fitting returns how many of the objects the next transaction takes.
func fitting(due []bodies.Due) (n int) {
	for total := 0; n < len(due) && total < deletedAtOnce; n++ {
		total += 1 + len(due[n].Derived)
	}
	return n
}

// delete asks the leader whether the rule still exists, and looks again before it commits.
func (w *walk) delete(ctx context.Context, due []bodies.Due) error {
	asked := time.Now()
	if err := w.cfg.CatchUp(ctx); err != nil {
		return err
	}

	confirm := func() error {
		switch {
		case !w.isInForce(w.cfg.View()):
			return errRuleChanged
		case time.Since(asked) > confirmationLife:
			return errTooLate
		}
		return nil
	}

	return w.cfg.Catalogs(ctx, w.bucket, func(c bodies.Catalog) error {
		deleted, err := c.Expire(ctx, due, confirm)
		w.deleted += deleted
		return err
	})
}
