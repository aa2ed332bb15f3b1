package tikv

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// StoredByPD returns the settings that PD reads from its file only at its first start. Later
// it prefers the copy that it has stored. settings maps dotted names to JSON values.
func StoredByPD(settings map[string]string) map[string]string {
	stored := maps.Clone(settings)
	maps.DeleteFunc(stored, func(name, _ string) bool {
		section, _, _ := strings.Cut(name, ".")
		return !slices.Contains([]string{"replication", "schedule", "pd-server", "replication-mode", "keyspace", "micro-service"}, section)
	})
	return stored
}

// ErrRefused is returned when TiDB has passed a setting on, and PD has not taken it.
var ErrRefused = errors.New("PD has not taken it")

// ConfigurePD changes settings of the running PD, which stores them. settings maps dotted
// names to JSON values. An error names the setting that was not accepted.
//
// Errors include ErrRefused.
func ConfigurePD(ctx context.Context, db *sql.DB, settings map[string]string) error {
	conn, err := db.Conn(ctx) // warnings belong to a connection
	if err != nil {
		return err
	}
	defer conn.Close()
	// PD checks each setting against the others: isolation-level must be among location-labels,
	// for example. So a refused one gets another turn after the rest.
	names := slices.Sorted(maps.Keys(settings))
	for i := 0; i < len(names); i++ {
		err := setConfig(ctx, conn, names[i], settings[names[i]])
		if errors.Is(err, ErrRefused) && i < len(settings) {
			names = append(names, names[i])
		} else if err != nil {
			return fmt.Errorf("set %q: %w", names[i], err)
		}
	}
	return nil
}

func setConfig(ctx context.Context, conn *sql.Conn, name, value string) error {
	if _, err := conn.ExecContext(ctx, setStatement(name, value)); err != nil {
		return err
	}
	// The statement succeeds even if PD refuses the setting or is unreachable.
	var level, code, warning string
	switch err := conn.QueryRowContext(ctx, "SHOW WARNINGS").Scan(&level, &code, &warning); {
	case errors.Is(err, sql.ErrNoRows):
		return nil
	case err != nil:
		return err
	}
	return fmt.Errorf("%w: %s", ErrRefused, strings.TrimSpace(warning))
}

// setStatement passes numbers as they are. PD's API wants everything else as a string: also
// booleans, and lists, with commas between their elements.
func setStatement(name, value string) string {
	var text string
	var list []string
	switch {
	case json.Unmarshal([]byte(value), new(float64)) == nil:
	case json.Unmarshal([]byte(value), &text) == nil:
		value = quoted(text)
	case json.Unmarshal([]byte(value), &list) == nil:
		value = quoted(strings.Join(list, ","))
	default:
		value = quoted(value)
	}
	return "SET CONFIG pd `" + strings.ReplaceAll(name, "`", "``") + "` = " + value
}

func quoted(text string) string {
	return "'" + strings.NewReplacer(`\`, `\\`, "'", "''").Replace(text) + "'"
}
