package sqlstore

import (
	"context"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// rosterTables exist once a member of a bucket with three copies has enlisted. They are never in SQLite.
var rosterTables = [...]string{
	// The debts. k is empty if the key is unknown, and dead says that the sweep has forgotten the version.
	"CREATE TABLE IF NOT EXISTS framedb_owed (node VARBINARY(255) NOT NULL, version BINARY(16) NOT NULL, " +
		"k VARBINARY(255) NOT NULL, dead TINYINT NOT NULL, PRIMARY KEY (node, version))",

	// The listed members, each with the bodies.Position of its slow check.
	"CREATE TABLE IF NOT EXISTS framedb_members (node VARBINARY(255) NOT NULL PRIMARY KEY, last_key VARBINARY(255) NOT NULL, credit BIGINT NOT NULL)",
}

const (
	insertDebts = "INSERT INTO framedb_owed (node, version, k, dead) "
	// learnKey ends insertDebts. A debt that is dead stays so.
	learnKey = " ON DUPLICATE KEY UPDATE k = VALUES(k)"
	// walkPage is how many objects a member compares with its folder at a time.
	walkPage = 1000
)

// owe adds a debt for each listed member that meets a condition. The statement locks the list, so a
// member that it misses enlists after it.
func (b *Backend) owe(ctx context.Context, key objects.Key, v version, condition string, args []any) error {
	query := insertDebts + "SELECT node, ?, ?, 0 FROM framedb_members WHERE " + condition + learnKey
	return b.changeDebts(ctx, query, slices.Concat([]any{v[:], []byte(key)}, args)...)
}

// changeDebts succeeds if no member has enlisted yet.
func (b *Backend) changeDebts(ctx context.Context, query string, args ...any) error {
	if _, err := b.change(ctx, query, args...); !noSuchTable(err) {
		return err
	}
	return nil
}

// deadDebts is the bodyRemover of a bucket with members. It deletes nothing, but tells each member to.
type deadDebts struct{ b *Backend }

func (d deadDebts) Remove(ctx context.Context, names []bodies.Name) error {
	if len(names) == 0 {
		return nil
	}

	// A new member takes puts before it has enlisted.
	var nodes []any
	for _, m := range d.b.bucket.Members() {
		nodes = append(nodes, string(m.Node))
	}
	members := "SELECT node FROM framedb_members" + strings.Repeat(" UNION SELECT ?", len(nodes))

	versions := versionsOf(names)
	query := insertDebts + "SELECT m.node, u.version, '', 1 FROM (" + members + ") m JOIN framedb_uploads u WHERE u.version " + inList(versions) +
		" ON DUPLICATE KEY UPDATE framedb_owed.dead = 1"
	return d.b.changeDebts(ctx, query, slices.Concat(nodes, versions)...)
}

func versionsOf(names []bodies.Name) []any {
	versions := make([]any, len(names))
	for i := range names {
		versions[i] = names[i][:]
	}
	return versions
}

func (c catalog) Roster(node wire.NodeName) bodies.Roster { return roster{c.b, node} }

// roster implements bodies.Roster.
type roster struct {
	b    *Backend
	node wire.NodeName
}

func (r roster) Enlist(ctx context.Context, all []wire.NodeName) error {
	for _, create := range rosterTables {
		if err := r.b.withRetries(ctx, "enlist", func(ctx context.Context) error { return r.b.createMissing(ctx, create) }); err != nil {
			return err
		}
	}

	var nodes []any
	for _, node := range all {
		nodes = append(nodes, string(node))
	}
	if _, err := r.b.change(ctx, "DELETE FROM framedb_members WHERE node NOT "+inList(nodes), nodes...); err != nil {
		return err
	}
	if _, err := r.b.change(ctx, "INSERT IGNORE INTO framedb_members VALUES (?, '', 0)", string(r.node)); err != nil {
		return err
	}

	// A put that has not seen this member has either committed by now, or is announced.
	const announced = "INSERT IGNORE INTO framedb_owed SELECT ?, version, '', 0 FROM framedb_uploads WHERE dead = 0"
	if _, err := r.b.change(ctx, announced, string(r.node)); err != nil {
		return err
	}
	return r.forgetFormer(ctx, nodes)
}

// forgetFormer deletes the debts of nodes that are no longer members. There may be too many for one transaction.
func (r roster) forgetFormer(ctx context.Context, members []any) error {
	unlisted, err := list[string](ctx, r.b, "SELECT DISTINCT node FROM framedb_owed WHERE node NOT "+inList(members), members...)
	for err == nil && len(unlisted) > 0 {
		const query = "DELETE FROM framedb_owed WHERE node = ? AND NOT EXISTS (SELECT 1 FROM framedb_members WHERE node = ?) LIMIT ?"

		var deleted int64
		if deleted, err = r.b.change(ctx, query, unlisted[0], unlisted[0], walkPage); deleted == 0 {
			unlisted = unlisted[1:]
		}
	}
	return err
}

func (r roster) IsListed(ctx context.Context) (bool, error) {
	found, err := list[int](ctx, r.b, "SELECT 1 FROM framedb_members WHERE node = ?", string(r.node))
	if noSuchTable(err) {
		return false, nil
	}
	return len(found) > 0, err
}

// keySpaces returns the backends of the visible and the hidden objects. It creates no tables.
func (b *Backend) keySpaces(ctx context.Context) ([]*Backend, error) {
	if b.hidden.Load() == nil {
		if _, err := list[int](ctx, b, "SELECT 1 FROM "+hiddenTables.metadata+" LIMIT 0"); noSuchTable(err) {
			return []*Backend{b}, nil
		}
		if _, err := b.Hidden(ctx); err != nil {
			return nil, err
		}
	}
	return []*Backend{b, b.hidden.Load()}, nil
}

func (r roster) Walk(ctx context.Context, has func(bodies.Name, int64) bool) error {
	spaces, err := r.b.keySpaces(ctx)
	for i := 0; i < len(spaces) && err == nil; i++ {
		err = r.walkSpace(ctx, spaces[i], has)
	}
	return err
}

func (r roster) walkSpace(ctx context.Context, space *Backend, has func(bodies.Name, int64) bool) error {
	for after := ""; ; {
		metas, err := space.metaPage(ctx, after, walkPage)
		if err != nil || len(metas) == 0 {
			return err
		}
		after = metas[len(metas)-1].key

		var args []any
		for _, m := range metas {
			if m.hasBody() && !has(bodies.Name(m.version), m.size) {
				args = append(args, string(r.node), m.version[:], []byte(m.key))
			}
		}
		if len(args) == 0 {
			continue
		}

		const row = "(?, ?, ?, 0)"
		if _, err := r.b.change(ctx, insertDebts+"VALUES "+row+strings.Repeat(", "+row, len(args)/3-1)+learnKey, args...); err != nil {
			return err
		}
	}
}

func (r roster) Owe(ctx context.Context, listed bodies.Entry) error {
	return r.b.owe(ctx, listed.Key, version(listed.Name), "node = ?", []any{string(r.node)})
}

func (r roster) Count(ctx context.Context) (int64, error) {
	counts, err := list[int64](ctx, r.b, "SELECT COUNT(*) FROM framedb_owed WHERE node = ? AND dead = 0", string(r.node))
	if err != nil {
		return 0, err
	}
	return counts[0], nil
}

func (r roster) Settle(ctx context.Context, debts []bodies.Debt) error {
	names := map[bool][]bodies.Name{}
	for _, debt := range debts {
		names[debt.IsDead] = append(names[debt.IsDead], debt.Name)
	}

	for isDead, some := range names {
		versions := versionsOf(some)
		query := "DELETE FROM framedb_owed WHERE node = ? AND dead = ? AND version " + inList(versions)
		if _, err := r.b.change(ctx, query, slices.Concat([]any{string(r.node), isDead}, versions)...); err != nil {
			return err
		}
	}
	return nil
}
