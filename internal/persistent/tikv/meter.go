package tikv

import (
	"context"
	"database/sql"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	// spaceTTL is how often TiKV reports to PD.
	spaceTTL = 10 * time.Second
	// settingsTTL is longer, because TiDB fetches the settings from every server.
	settingsTTL = 10 * time.Minute
	// measureTimeout limits how long a measurement holds up the other callers.
	measureTimeout = 3 * time.Second
)

// Meter measures the Space of one database and caches it. It only reads, so it works on
// full volumes. The zero value is ready, and it is safe for concurrent use.
type Meter struct {
	// mu guards all fields. It is held during a measurement, so that callers share it.
	mu         sync.Mutex
	space      Space
	err        error
	measuredAt time.Time
	settings   settings
	settingsAt time.Time
}

// Measure returns the space, or why it is unknown. Either is up to ten seconds old. The user
// needs the privilege CONFIG.
func (m *Meter) Measure(ctx context.Context, db *sql.DB) (Space, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.refreshLocked(ctx, db)
	return m.space, m.err
}

// Take counts n bytes as used until the next measurement. It returns false if they and the
// bytes that will follow do not fit, and true if the space is unknown.
func (m *Meter) Take(ctx context.Context, db *sql.DB, n, following int64) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.refreshLocked(ctx, db); m.err == nil && m.space.Room() < n+following {
		return false
	}
	m.space.Used += n
	return true
}

func (m *Meter) refreshLocked(ctx context.Context, db *sql.DB) {
	if time.Since(m.measuredAt) < spaceTTL {
		return
	}
	// Other callers use the result, so this one's cancellation must not spoil it.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), measureTimeout)
	defer cancel()
	m.space, m.err = m.measureLocked(ctx, db)
	m.measuredAt = time.Now()
}

func (m *Meter) measureLocked(ctx context.Context, db *sql.DB) (Space, error) {
	stores, err := readStores(ctx, db)
	if err != nil {
		return Space{}, fmt.Errorf("read the status of TiKV: %w", err)
	}
	if time.Since(m.settingsAt) >= settingsTTL {
		// A server that is down can fail this query. The former settings then stay.
		if set, err := readSettings(ctx, db); err == nil {
			m.settings = set
		} else if m.settingsAt.IsZero() {
			return Space{}, fmt.Errorf("read the settings of TiKV and PD: %w", err)
		}
		m.settingsAt = time.Now()
	}
	return spaceOf(stores, m.settings)
}

// readStores includes servers that are down. Otherwise an outage would lower the capacity,
// and recordings would be deleted.
func readStores(ctx context.Context, db *sql.DB) (stores []store, err error) {
	const query = "SELECT capacity, available FROM information_schema.tikv_store_status" +
		" WHERE store_state_name NOT IN ('Offline', 'Tombstone') AND COALESCE(CAST(label AS CHAR), '') NOT LIKE '%\"tiflash%'"
	err = eachPair(ctx, db, query, func(capacity, available string) (err error) {
		var s store
		if s.capacity, err = parseSize(capacity); err == nil {
			s.available, err = parseSize(available)
		}
		stores = append(stores, s)
		return err
	})
	return stores, err
}

func readSettings(ctx context.Context, db *sql.DB) (settings, error) {
	const query = "SELECT type, value FROM information_schema.cluster_config" +
		" WHERE type IN ('pd', 'tikv') AND `key` IN ('replication.max-replicas', 'storage.reserve-space')"
	set := settings{reserve: -1}
	err := eachPair(ctx, db, query, func(server, value string) error {
		n, err := parseSize(value)
		if server == "pd" {
			set.copies = int(n)
		} else {
			set.reserve = max(set.reserve, n)
		}
		return err
	})
	if err == nil && (set.copies < 1 || set.reserve < 0) {
		err = fmt.Errorf("no TiKV or no PD server has answered: %+v", set)
	}
	return set, err
}

// eachPair calls f with the two columns of each row.
func eachPair(ctx context.Context, db *sql.DB, query string, f func(a, b string) error) error {
	rows, err := db.QueryContext(ctx, query)
	if err != nil {
		return err
	}
	defer rows.Close()
	for rows.Next() {
		var a, b string
		if err := rows.Scan(&a, &b); err != nil {
			return err
		}
		if err := f(a, b); err != nil {
			return err
		}
	}
	return rows.Err()
}

// maxSize keeps the sum of a thousand volumes within an int64.
const maxSize = 1 << 53

// parseSize reads a size as PD and TiKV print it, such as "9.766GiB", "0B" or "1000".
func parseSize(text string) (int64, error) {
	unit := strings.TrimLeft(text, "0123456789.")
	n, err := strconv.ParseFloat(strings.TrimSuffix(text, unit), 64)
	power := slices.Index([]string{"", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"}, strings.TrimPrefix(unit, "B"))
	if err != nil || power < 0 {
		return 0, fmt.Errorf("%q is not a size", text)
	}
	return int64(min(math.Ldexp(n, 10*power), maxSize)), nil
}
