package sqlstore

import (
	"context"
	"database/sql"
	"iter"
	"slices"

	"github.com/framedb/framedb/client/objects"
)

// The parameters of a statement must fit into minPacket. The driver sends one ahead if it is longer than its
// share of the packet. But that share leaves no room for the parameter's type and length, and is at least 64 bytes.
const (
	// parameterOverhead bounds the bytes of a parameter's type, length and NULL flag.
	parameterOverhead = 6
	// maxInserted is how many rows fit, if each has a key, one value of any length, and a few numbers or versions.
	maxInserted = 100
)

// keyLists splits keys into lists that fit one statement each.
func keyLists(keys []objects.Key) iter.Seq[[]objects.Key] {
	return func(yield func([]objects.Key) bool) {
		for rest := keys; len(rest) > 0; {
			count := 0
			for size := 0; count < len(rest) && size < maxStatement; count++ {
				size += len(rest[count]) + parameterOverhead
			}

			if !yield(rest[:count]) {
				return
			}
			rest = rest[count:]
		}
	}
}

// insertMany inserts rows with as many statements as they need. statement returns the text for a number of rows.
func (b *Backend) insertMany(ctx context.Context, tx *sql.Tx, statement func(rows int) string, columns int, values []any) error {
	for args := range slices.Chunk(values, columns*maxInserted) {
		if _, err := tx.ExecContext(ctx, b.sql(statement(len(args)/columns)), args...); err != nil {
			return err
		}
	}
	return nil
}

// The numbers of values in a row of insertMetas, insertRows and putChunks.
const metaColumns, rowColumns, chunkColumns = 4, 2, 4
