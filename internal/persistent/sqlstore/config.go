package sqlstore

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/buffers"
	"github.com/framedb/framedb/internal/lib/groupcommit"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/sqlconn"
	"github.com/framedb/framedb/internal/persistent/tikv"
)

// Config says which database holds the objects and how it is used.
type Config struct {
	// Connector makes connections; see Connector.
	Connector driver.Connector
	// PoolSize limits the connections. Additional transfers take turns, statement by
	// statement. Default 8.
	PoolSize int
	// Exclusive declares that no other program writes to data_table. A changed row is then
	// reported as ErrCorrupt. Without Exclusive, a changed row is served as Foreign, because
	// another program's UPDATE looks the same as an accidental change. In that case only the
	// database's own checksums protect stored rows. Rows that were never stored through this
	// package are always served.
	Exclusive bool
	// Patience is how long a call without a deadline waits for an unavailable database, for
	// example during a restart. Other calls wait until their deadline. Open does not wait.
	// A statement that is already sent may take 30 s, or the DSN's readTimeout. Default 15 s.
	Patience time.Duration
	// Logger receives retries and warnings. If it is nil, nothing is logged.
	Logger *slog.Logger

	// Route, if not nil, leads the connections of OpenServer in place of the server's address.
	Route *sqlconn.Route
	// Guard, if not nil, checks the connections of OpenServer.
	Guard *sqlconn.Guard
	// Bucket, if not nil, makes the database that of a bucket, which is always Exclusive.
	Bucket *bodies.Bucket

	rebuilding bool      // see OpenRebuilder
	embedded   *Embedded // see Server
}

// Timeouts and defaults of connections.
const (
	dialTimeout      = 5 * time.Second
	answerTimeout    = 30 * time.Second
	idleTimeout      = 5 * time.Second  // well below the pause between the uploads of a recording
	connLifetime     = 10 * time.Minute // limits how long a connection stays with a former primary
	lockWait         = "5"              // seconds
	silenceLimit     = "10"             // seconds; above idleTimeout, so that the pool closes an idle connection first
	defaultPoolSize  = 8
	defaultWaitLimit = 15 * time.Second
)

// Connector reads a DSN of github.com/go-sql-driver/mysql, which must name the
// database, and sets what this package relies on: strict mode, UTC, utf8mb4
// compared by bytes, matched instead of changed rows, Galera's wsrep_sync_wait,
// a limit on a session's silence, and timeouts where the DSN has none.
//
// Errors: ErrInvalidArgument. The message omits the DSN, which contains a password.
func Connector(dsn string) (driver.Connector, error) {
	cfg, err := mysql.ParseDSN(dsn)
	if err != nil {
		return nil, errNoDSN
	}
	return connectorOf(cfg, ownSettings)
}

// ownSettings are those of sessions that run only this package's SQL.
const ownSettings = endsWhenSilent + sendsBytes

// endsWhenSilent continues a SET statement. A client that freezes or loses power in a transaction
// would keep its locks for hours, and stop the puts of all others.
const endsWhenSilent = ", wait_timeout = " + silenceLimit

// sendsBytes continues a SET statement. The driver declares each parameter as text, and MariaDB would
// decode each byte of an object as UTF-8. A key still compares by its column's collation.
// MySQL and TiDB ignore the comment.
const sendsBytes = " /*M! , character_set_client = binary */"

var errNoDSN = wire.Errorf(wire.CodeInvalidArgument, "the DSN is not user:password@tcp(host:port)/database")

func connectorOf(cfg *mysql.Config, moreSettings string) (driver.Connector, error) {
	if cfg.DBName == "" {
		return nil, errNoDSN
	}
	cfg.ClientFoundRows = true
	// The driver sends larger parameters before it executes the statement, in pieces of this
	// size. That copies the data once instead of twice. Every supported server accepts this
	// size, so the driver need not query the server's limit.
	cfg.MaxAllowedPacket = minPacket - 1
	cfg.Collation = "utf8mb4_bin"
	cfg.InterpolateParams = false
	cfg.MultiStatements = false
	cfg.ParseTime = false
	cfg.Logger = &mysql.NopLogger{}
	setDefault(&cfg.Timeout, dialTimeout)
	setDefault(&cfg.ReadTimeout, answerTimeout)
	setDefault(&cfg.WriteTimeout, answerTimeout)
	if cfg.Params == nil {
		cfg.Params = map[string]string{}
	}
	cfg.Params["time_zone"] = "'+00:00'"
	cfg.Params["sql_mode"] = "'STRICT_ALL_TABLES,NO_ENGINE_SUBSTITUTION'"
	cfg.Params["innodb_lock_wait_timeout"] = lockWait
	cfg.Params["autocommit"] = "1" + moreSettings
	c, err := mysql.NewConnector(cfg)
	if err != nil {
		return nil, errNoDSN
	}

	// A login gets as long as the dial before it. A short dial timeout says nothing about a busy server.
	return sqlconn.LimitLogins(sqlconn.SyncReads(c), 2*max(cfg.Timeout, dialTimeout)), nil
}

func setDefault(d *time.Duration, v time.Duration) {
	if *d == 0 {
		*d = v
	}
}

// Backend keeps objects in one database. The goroutines of database/sql end with Close. An
// object that is read in parts has read-ahead goroutines, which end when that object is
// closed.
type Backend struct {
	*server
	tables  tableNames
	stmt    statements
	order   keyOrder
	inserts inserter

	migrated atomic.Int32 // a migrationState, as last read

	mu        sync.Mutex
	staleFrom string // where the next sweep resumes; guarded by mu
	tally     tally  // guarded by mu
}

// server holds what the backends of the visible and the hidden objects share.
type server struct {
	db        *sql.DB
	dialect   *dialect
	embedded  *Embedded      // nil for a server
	bucket    *bodies.Bucket // nil unless the database is that of a bucket
	limits    Limits
	exclusive bool
	waitLimit time.Duration
	log       *slog.Logger
	bufs      buffers.Pool
	largeRows sync.Pool // see keepRow
	clock     clock
	room      room
	volumes   tikv.Meter              // replaces room on TiKV
	hidden    atomic.Pointer[Backend] // nil until its first use

	announcements groupcommit.Queue[[]version]
	spares        spares
	watching      watching
	fullDisk      fullDisk

	answerLimit time.Duration // answerTimeout, unless a test shortens it
}

var _ objects.Backend = (*Backend)(nil)

// Open connects, makes the tables that are missing, and reads the server's
// limits.
//
// Errors: those of objects.Backend; ErrConflict when there is a data_table
// whose keys the database does not compare by bytes.
func Open(ctx context.Context, cfg Config) (*Backend, error) {
	b := newBackend(cfg)
	if err := b.prepare(ctx, cfg.rebuilding); err != nil {
		b.db.Close()
		return nil, whileOpening(err)
	}
	return b, nil
}

// newBackend returns a Backend that has not connected yet.
func newBackend(cfg Config) *Backend {
	if cfg.PoolSize == 0 {
		cfg.PoolSize = defaultPoolSize
	}
	if cfg.Patience == 0 {
		cfg.Patience = defaultWaitLimit
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	db := sql.OpenDB(cfg.Connector)
	db.SetMaxOpenConns(cfg.PoolSize)
	db.SetMaxIdleConns(cfg.PoolSize)
	db.SetConnMaxIdleTime(idleTimeout)
	db.SetConnMaxLifetime(connLifetime)
	b := &Backend{server: &server{db: db, exclusive: cfg.Exclusive, waitLimit: cfg.Patience, log: cfg.Logger}, tables: visibleTables}
	b.answerLimit, b.dialect = answerTimeout, serverDialect()
	b.largeRows.New = newLargeRow
	b.watching.turn = make(chan struct{}, 1)
	if cfg.embedded != nil {
		b.embedded, b.dialect = cfg.embedded, sqliteDialect()
	}
	if cfg.Bucket != nil {
		b.bucket, b.exclusive = cfg.Bucket, true
	}
	return b
}

func (b *Backend) prepare(ctx context.Context, rebuilding bool) error {
	claim := b.checkStamp
	if rebuilding {
		claim = b.beginRebuild
	}

	never := func() bool { return false }
	err := b.retry(ctx, never, "connect", func(ctx context.Context) error {
		if err := b.db.PingContext(ctx); err != nil {
			return err
		}
		if b.bucket != nil {
			if err := claim(ctx); err != nil {
				return err
			}
		}
		limits, err := b.readLimits(ctx)
		if err != nil {
			return err
		}
		b.limits = limits

		order, err := b.createTables(ctx)
		if err != nil {
			return err
		}
		b.order = order
		if b.bucket != nil {
			return b.prepareWatching(ctx)
		}
		return nil
	})
	if err != nil {
		return err
	}

	b.prepareCommonTrace(ctx)
	return b.retry(ctx, never, "prepare", func(ctx context.Context) error {
		b.stmt.close()
		stmt, err := b.prepareAll(ctx)
		b.stmt = stmt
		return err
	})
}

// Limits returns the limits that Open read from the server.
func (b *Backend) Limits() Limits { return b.limits }

// Close closes all connections.
func (b *Backend) Close() error {
	b.stmt.close()
	if hidden := b.hidden.Load(); hidden != nil {
		hidden.stmt.close()
	}
	return b.db.Close()
}
