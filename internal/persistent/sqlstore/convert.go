package sqlstore

import (
	"context"
	"database/sql"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"
	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client/wire"
)

// One transaction of a conversion inserts at most this many rows, and ends with the row that reaches this size.
const (
	convertedRows  = 10_000
	convertedBytes = 4 << 20
)

// convertedTables is how many tables are copied at a time. SQLite then reads one while the server writes another.
const convertedTables = 3

// Convert copies the tables of a bucket to an empty database of a server, and compares each with its
// copy. The stamp comes last. Nobody else may use either database meanwhile. progress is called with the number
// of further rows, from several goroutines. After a failure, the server's database must be discarded.
//
// Errors: those of OpenServer, ErrCorrupt.
func Convert(ctx context.Context, from *Embedded, to Server, progress func(rows int64)) error {
	source, err := from.Server().bare(Config{PoolSize: convertedTables})
	if err != nil {
		return err
	}
	defer source.Close()

	target, err := to.bare(Config{PoolSize: convertedTables})
	if err != nil {
		return err
	}
	defer target.Close()

	c := conversion{source: source, target: target, progress: progress}
	all := allTables()
	others, stamp := all[:len(all)-1], all[len(all)-1]

	copies, untilFailure := errgroup.WithContext(ctx)
	copies.SetLimit(convertedTables)
	for _, create := range others {
		copies.Go(func() error { return c.convertTable(untilFailure, create) })
	}
	if err := copies.Wait(); err != nil {
		return err
	}
	return c.convertTable(ctx, stamp)
}

type conversion struct {
	source, target *Backend
	progress       func(rows int64)
}

func (c *conversion) convertTable(ctx context.Context, create string) error {
	if err := c.copyTable(ctx, create); err != nil {
		_, err = classify(err)
		return fmt.Errorf("copy the table %s: %w", tableOf(create), err)
	}
	return nil
}

func (c *conversion) copyTable(ctx context.Context, create string) error {
	table := tableOf(create)
	if _, err := c.source.db.ExecContext(ctx, "SELECT 1 FROM "+table+" LIMIT 0"); noSuchTable(err) {
		return nil
	}
	if _, err := c.target.db.ExecContext(ctx, create); err != nil {
		return err
	}
	if table == visibleTables.metadata { // rows are copied with all columns, and the source may be of an older format
		if err := errors.Join(c.source.addSeqColumn(ctx), c.target.addSeqColumn(ctx), c.target.addSeqIndex(ctx)); err != nil {
			return err
		}
	}

	// The first column begins each primary key. In any other order, InnoDB would read and write a page for each row.
	batch := rowBatch{to: c.target, table: table}
	original, err := digestOf(ctx, c.source.db, table+" ORDER BY 1", func(row []any) error {
		c.progress(1)
		return batch.add(ctx, row)
	})
	if err == nil {
		err = batch.flush(ctx)
	}
	if err != nil {
		return err
	}

	copied, err := digestOf(ctx, c.target.db, table, func([]any) error { return nil })
	if err == nil && copied != original {
		return wire.Errorf(wire.CodeConflict, "its copy of %d rows differs from the original of %d rows", copied.rows, original.rows)
	}
	return err
}

// digest describes the rows of a table, in whatever order they are read.
type digest struct {
	rows int64
	sum  uint64
}

// digestOf reads a table, which an ORDER BY may follow, and calls visit with each row. The row is valid only
// during that call, but its values stay.
func digestOf(ctx context.Context, db *sql.DB, table string, visit func(row []any) error) (d digest, err error) {
	rows, err := db.QueryContext(ctx, "SELECT * FROM "+table)
	if err != nil {
		return d, err
	}
	defer rows.Close()

	columns, err := rows.Columns()
	if err != nil {
		return d, err
	}
	row, targets := make([]any, len(columns)), make([]any, len(columns))
	for i := range row {
		targets[i] = &row[i]
	}

	var encoded []byte
	for rows.Next() {
		if err := rows.Scan(targets...); err != nil {
			return d, err
		}

		encoded = appendRow(encoded[:0], row)
		d.rows++
		d.sum += xxh3.Hash(encoded)

		if err := visit(row); err != nil {
			return d, err
		}
	}
	return d, rows.Err()
}

// appendRow encodes equal values alike, although the drivers give numbers different types.
func appendRow(encoded []byte, row []any) []byte {
	for _, value := range row {
		if bytes, isBytes := value.([]byte); isBytes {
			encoded = binary.AppendUvarint(append(encoded, 'b'), uint64(len(bytes)))
			encoded = append(encoded, bytes...)
		} else {
			encoded = fmt.Appendf(encoded, "v%v;", value)
		}
	}
	return encoded
}

// rowBatch collects the rows of one transaction.
type rowBatch struct {
	to    *Backend
	table string

	values      []any
	rows, bytes int
}

func (b *rowBatch) add(ctx context.Context, row []any) error {
	b.values = append(b.values, row...)
	b.rows++
	for _, value := range row {
		bytes, _ := value.([]byte)
		b.bytes += len(bytes)
	}

	if b.rows < convertedRows && b.bytes < convertedBytes {
		return nil
	}
	return b.flush(ctx)
}

func (b *rowBatch) flush(ctx context.Context) error {
	if b.rows == 0 {
		return nil
	}

	columns := len(b.values) / b.rows
	row := "(?" + strings.Repeat(", ?", columns-1) + ")"
	statement := func(n int) string { return "INSERT INTO " + b.table + " VALUES " + row + strings.Repeat(", "+row, n-1) }

	tx, err := b.to.db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()

	// insertMany would prepare its statement again for each hundred rows.
	whole := b.rows / maxInserted * maxInserted * columns
	insert, err := tx.PrepareContext(ctx, statement(maxInserted))
	if err != nil {
		return err
	}
	for args := range slices.Chunk(b.values[:whole], columns*maxInserted) {
		if _, err := insert.ExecContext(ctx, args...); err != nil {
			return err
		}
	}
	if err := b.to.insertMany(ctx, tx, statement, columns, b.values[whole:]); err != nil {
		return err
	}

	b.values, b.rows, b.bytes = nil, 0, 0
	return tx.Commit()
}
