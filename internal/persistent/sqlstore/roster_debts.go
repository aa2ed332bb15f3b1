package sqlstore

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// debtRow is a row of framedb_owed.
type debtRow struct {
	name   bodies.Name
	key    []byte
	isDead bool
}

func (r roster) Debts(ctx context.Context, after bodies.Name, limit int) ([]bodies.Debt, error) {
	rows, err := r.debtRows(ctx, after, limit)
	if err != nil || len(rows) == 0 {
		return nil, err
	}

	// A commit moves a version from the uploads to the objects, so the uploads are read first.
	pending, err := r.pendingAmong(ctx, rows)
	if err != nil {
		return nil, err
	}
	isDecided := func(row debtRow) bool { return row.isDead || pending[row.name] }
	found, err := r.findBodies(ctx, slices.DeleteFunc(slices.Clone(rows), isDecided))
	if err != nil {
		return nil, err
	}

	debts := make([]bodies.Debt, len(rows))
	for i, row := range rows {
		debts[i] = bodies.Debt{Name: row.name, IsDead: row.isDead, IsPending: pending[row.name], Body: found[row.name]}
	}
	return debts, nil
}

func (r roster) debtRows(ctx context.Context, after bodies.Name, limit int) (found []debtRow, err error) {
	const query = "SELECT version, k, dead FROM framedb_owed WHERE node = ? AND version > ? ORDER BY version LIMIT ?"

	err = r.b.withRetries(ctx, "list debts", func(ctx context.Context) error {
		rows, err := r.b.db.QueryContext(ctx, query, string(r.node), after[:], limit)
		if err != nil {
			return err
		}
		defer rows.Close()

		for found = nil; rows.Next(); {
			var row debtRow
			var name []byte
			if err := rows.Scan(&name, &row.key, &row.isDead); err != nil {
				return err
			}
			copy(row.name[:], name)
			found = append(found, row)
		}
		return rows.Err()
	})
	return found, err
}

func (r roster) pendingAmong(ctx context.Context, rows []debtRow) (map[bodies.Name]bool, error) {
	versions := make([]any, len(rows))
	for i := range rows {
		versions[i] = rows[i].name[:]
	}
	announced, err := list[[]byte](ctx, r.b, "SELECT version FROM framedb_uploads WHERE dead = 0 AND version "+inList(versions), versions...)

	pending := map[bodies.Name]bool{}
	for _, name := range announced {
		pending[bodies.Name(name)] = true
	}
	return pending, err
}

// findBodies returns the current bodies of the rows' keys. A row without a key needs a scan of all objects.
// There are few of those: the puts that were in progress when the member enlisted.
func (r roster) findBodies(ctx context.Context, rows []debtRow) (map[bodies.Name]bodies.OwedBody, error) {
	lookups := map[string][]any{}
	for _, row := range rows {
		if len(row.key) > 0 {
			lookups["k "] = append(lookups["k "], row.key)
		} else {
			lookups["version "] = append(lookups["version "], row.name[:])
		}
	}

	found := map[bodies.Name]bodies.OwedBody{}
	spaces, err := r.b.keySpaces(ctx)
	for _, space := range spaces {
		for column, values := range lookups {
			metas, err := space.metasWhere(ctx, column+inList(values), values)
			if err != nil {
				return nil, err
			}

			for _, m := range metas {
				if m.hasBody() {
					found[bodies.Name(m.version)] = owedBody{space: space, node: r.node, listed: m}
				}
			}
		}
	}
	return found, err
}

// owedBody implements bodies.OwedBody.
type owedBody struct {
	space *Backend
	node  wire.NodeName
	listed
}

func (o owedBody) Size() int64     { return o.size }
func (o owedBody) IsDamaged() bool { return o.isKnownDamaged() }

// open returns a reader that passes all caches, and the own member apart from the others.
func (o owedBody) open() (body *bodyObject, own, others []bodies.Member) {
	for _, m := range o.space.bucket.Members() {
		if m.Node == o.node {
			own = append(own, m)
		} else {
			others = append(others, m)
		}
	}
	return &bodyObject{b: o.space, key: objects.Key(o.key), meta: o.meta, end: o.size, checking: true}, own, others
}

func (o owedBody) VerifyOwn(ctx context.Context, progress func(int64)) error {
	body, own, _ := o.open()
	defer body.Close()
	if len(own) == 0 {
		return wire.Errorf(wire.CodeUnavailable, "node %s is no longer a member", o.node)
	}

	body.members, body.isPinned = own, true
	for {
		piece, err := body.Next(ctx)
		if err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		progress(int64(len(piece)))
	}
}

func (o owedBody) Fetch(ctx context.Context, write func(io.Reader) error) error {
	body, own, others := o.open()
	defer body.Close()

	// The own file comes last. It may have a block that both others have lost.
	body.members, body.isFetch = slices.Concat(others, own), true
	err := write(&bodyReader{ctx: ctx, body: body})
	if errors.Is(err, errReplaced) {
		return notFound(body.key)
	}
	return err
}

func (o owedBody) Record(ctx context.Context) ([]byte, error) {
	body, _, _ := o.open()
	sums, err := body.loadSums(ctx)
	if err != nil {
		return nil, err
	}

	record := Record{isHidden: o.space.tables == hiddenTables, key: body.key, meta: o.meta, sums: sums}
	return record.encode(), nil
}

// bodyReader is a body as an io.Reader.
type bodyReader struct {
	ctx   context.Context
	body  *bodyObject
	piece []byte
}

func (r *bodyReader) Read(p []byte) (n int, err error) {
	if len(r.piece) == 0 {
		if r.piece, err = r.body.Next(r.ctx); err != nil {
			return 0, err
		}
	}

	n = copy(p, r.piece)
	r.piece = r.piece[n:]
	return n, nil
}
