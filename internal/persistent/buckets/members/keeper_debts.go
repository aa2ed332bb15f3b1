package members

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
)

const (
	// debtPage is how many debts share their statements.
	debtPage = 256
	// parallelFetches is how many bodies a member copies at a time. They share the syncs of their folder.
	parallelFetches = 8
)

// payment is one pass over the debts of a member.
type payment struct {
	*Keeper
	dir    *folders.Dir
	roster bodies.Roster

	countedAt time.Time
	// failure is the first error of this pass. A body that cannot be fetched does not hold up the others.
	failure error
}

func (p *payment) run(ctx context.Context) error {
	for after := (bodies.Name{}); ; {
		debts, err := p.roster.Debts(ctx, after, debtPage)
		if err != nil || len(debts) == 0 {
			return cmp.Or(err, p.failure)
		}
		after = debts[len(debts)-1].Name
		p.setBusy(time.Now())

		// A write that is still in progress could bring back a file that is deleted now.
		open := slices.DeleteFunc(debts, func(debt bodies.Debt) bool {
			return debt.IsPending || (debt.IsDead && p.dir.IsWriting(debt.Name))
		})
		if err := p.pay(ctx, open); err != nil {
			return err
		}
	}
}

func (p *payment) pay(ctx context.Context, debts []bodies.Debt) error {
	var dead []bodies.Name
	for _, debt := range debts {
		if debt.IsDead {
			dead = append(dead, debt.Name)
		}
	}
	var removal error
	if dead != nil {
		removal = p.dir.Remove(ctx, dead)
	}

	var fetches errgroup.Group
	fetches.SetLimit(parallelFetches)
	failures := make([]error, len(debts))
	for i, debt := range debts {
		if debt.IsDead {
			failures[i] = removal
		} else if debt.Body != nil {
			p.showProgress(ctx)
			fetches.Go(func() error {
				failures[i] = p.restore(ctx, debt)
				return nil
			})
		}
	}
	_ = fetches.Wait() // failures has the errors

	var paid []bodies.Debt
	for i, debt := range debts {
		if failures[i] == nil {
			paid = append(paid, debt)
		}
		p.failure = cmp.Or(p.failure, failures[i])
	}
	return p.roster.Settle(ctx, paid)
}

func (p *payment) showProgress(ctx context.Context) {
	if time.Since(p.countedAt) < recountEvery || p.failure != nil {
		return
	}

	p.countedAt = time.Now()
	left, _ := p.roster.Count(ctx) // the debts meet the same failure
	p.lack(fmt.Sprintf("it is copying files from the other members (%d left)", max(left, 1)))
}

// restore gives the folder an intact body and its record. It succeeds if no member can have one.
func (p *payment) restore(ctx context.Context, debt bodies.Debt) error {
	body := debt.Body
	if !p.dir.HasBody(debt.Name, body.Size()) || body.VerifyOwn(ctx, func(int64) {}) != nil {
		err := body.Fetch(ctx, func(r io.Reader) error { return p.dir.Write(ctx, debt.Name, r, body.Size()) })

		switch {
		case errors.Is(err, wire.ErrNotFound), errors.Is(err, wire.ErrCorrupt), err != nil && body.IsDamaged():
			return nil
		case err != nil:
			return err
		}
	}

	// The Monitor writes a record that is still missing.
	if record, err := body.Record(ctx); err == nil {
		_ = p.dir.WriteRecord(ctx, debt.Name, record)
	}
	return nil
}
