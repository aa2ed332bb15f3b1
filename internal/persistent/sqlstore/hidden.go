package sqlstore

import (
	"context"
	"errors"
	"strings"

	"github.com/go-sql-driver/mysql"

	"github.com/framedb/framedb/client/objects"
)

// tableNames names the tables of a key space. Both key spaces share the tables of parts.
type tableNames struct{ rows, metadata string }

var (
	visibleTables = tableNames{"data_table", "framedb_objects"}
	hiddenTables  = tableNames{"framedb_hidden_data", "framedb_hidden_objects"}
)

// sql adapts a statement about the visible objects to b's key space.
func (b *Backend) sql(text string) string {
	if b.tables == visibleTables {
		return text
	}
	return strings.ReplaceAll(strings.ReplaceAll(text, visibleTables.rows, b.tables.rows), visibleTables.metadata, b.tables.metadata)
}

// Hidden returns the backend of the hidden key space. The first call creates its tables,
// which older versions do not know and therefore neither list nor back up.
func (b *Backend) Hidden(ctx context.Context) (objects.Backend, error) {
	if hidden := b.hidden.Load(); hidden != nil {
		return hidden, nil
	}
	hidden := &Backend{server: b.server, tables: hiddenTables}
	err := b.withRetries(ctx, "prepare", func(ctx context.Context) (err error) {
		for _, create := range tables {
			if err := hidden.createMissing(ctx, create); err != nil {
				return err
			}
		}
		hidden.stmt, err = hidden.prepareAll(ctx)
		return err
	})
	if err != nil {
		return nil, err
	}
	if !b.hidden.CompareAndSwap(nil, hidden) {
		hidden.stmt.close()
	}
	return b.hidden.Load(), nil
}

// sweepHidden frees the expired hidden objects. It creates no tables.
func (b *Backend) sweepHidden(ctx context.Context, rules sweepRules, s *objects.Swept) error {
	if b.hidden.Load() == nil {
		_, err := list[int](ctx, b, "SELECT 1 FROM "+hiddenTables.metadata+" LIMIT 1")
		if noSuchTable(err) {
			return nil
		}
		if err != nil {
			return err
		}
		if _, err := b.Hidden(ctx); err != nil {
			return err
		}
	}
	return b.hidden.Load().sweepExpired(ctx, rules, s)
}

func noSuchTable(err error) bool { return hasNumber(err, 1146) || errors.Is(err, ErrNoTable) }

func isDuplicate(err error) bool { return hasNumber(err, 1062) || errors.Is(err, ErrDuplicate) }

func hasNumber(err error, number uint16) bool {
	var me *mysql.MySQLError
	return errors.As(err, &me) && me.Number == number
}
