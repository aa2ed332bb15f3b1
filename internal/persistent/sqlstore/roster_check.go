package sqlstore

import (
	"context"
	"slices"

	"github.com/framedb/framedb/internal/persistent/bodies"
)

func (r roster) Checker(replacing func(bodies.Entry)) bodies.Checker {
	return memberChecker{catalog: catalog{r.b}, roster: r, replacing: replacing}
}

// memberChecker checks the files of one member.
type memberChecker struct {
	catalog
	roster    roster
	replacing func(bodies.Entry)
}

func (c memberChecker) Verify(ctx context.Context, entry bodies.Entry, progress func(int64)) error {
	if !entry.HasBody {
		return c.catalog.Verify(ctx, entry, progress)
	}

	metas, err := c.b.metasWhere(ctx, "k = ?", []any{[]byte(entry.Key)})
	if err != nil {
		return err
	}
	if len(metas) == 0 || metas[0].version != version(entry.Name) || !metas[0].hasBody() {
		return c.catalog.Verify(ctx, entry, progress)
	}

	ownErr := owedBody{space: c.b, node: c.roster.node, listed: metas[0]}.VerifyOwn(ctx, progress)
	if ownErr == nil && !entry.Damaged {
		return nil
	}

	// This sets or clears the mark. An object that is gone, or bad everywhere, cannot be replaced.
	if err := c.catalog.Verify(ctx, entry, func(int64) {}); err != nil || ownErr == nil {
		return err
	}
	if now, err := c.Find(ctx, entry.Key); err != nil || now.Name != entry.Name {
		return err
	}

	c.replacing(entry)
	return c.roster.Owe(ctx, entry)
}

// Unknown leaves out the bodies that the member has yet to delete. The sweep adds such a debt before it
// forgets the version, so the debts are read last.
func (c memberChecker) Unknown(ctx context.Context, names []bodies.Name) ([]bodies.Name, error) {
	unknown, err := c.catalog.Unknown(ctx, names)
	if err != nil || len(unknown) == 0 {
		return nil, err
	}

	versions := versionsOf(unknown)
	query := "SELECT version FROM framedb_owed WHERE node = ? AND dead = 1 AND version " + inList(versions)
	owed, err := list[string](ctx, c.b, query, slices.Concat([]any{string(c.roster.node)}, versions)...)
	return slices.DeleteFunc(unknown, func(name bodies.Name) bool { return slices.Contains(owed, string(name[:])) }), err
}

func (c memberChecker) Position(ctx context.Context) (p bodies.Position, err error) {
	const query = "SELECT last_key, credit FROM framedb_members WHERE node = ?"
	err = c.b.withRetries(ctx, "check", func(ctx context.Context) error {
		return c.b.db.QueryRowContext(ctx, query, string(c.roster.node)).Scan(&p.After, &p.Credit)
	})
	return p, err
}

func (c memberChecker) SavePosition(ctx context.Context, p bodies.Position) error {
	const query = "UPDATE framedb_members SET last_key = ?, credit = ? WHERE node = ?"
	_, err := c.b.change(ctx, query, []byte(p.After), p.Credit, string(c.roster.node))
	return err
}
