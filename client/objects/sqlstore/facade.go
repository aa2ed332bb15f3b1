// Package sqlstore opens a database that speaks MySQL's protocol as a store of objects.
//
// Programs get a store from client.Client.Objects. This package keeps the symbols of earlier
// releases, and gains no others: the code is in internal/storage/sqlstore.
package sqlstore

import (
	"context"
	"database/sql/driver"
	"log/slog"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/storage/sqlstore"
)

type (
	// Backend keeps objects in one database. It implements objects.Backend.
	Backend = sqlstore.Backend
	// Server holds the address and credentials of a database.
	Server = sqlstore.Server
	// About is the result of Server.Ask.
	About = sqlstore.About
	// Passwords is the argument of Server.SetPassword.
	Passwords = sqlstore.Passwords
	// Limits is the result of Backend.Limits.
	Limits = sqlstore.Limits
	// Disk is the argument of Backend.SetRoom.
	Disk = sqlstore.Disk
)

// Config says which database holds the objects and how it is used.
type Config struct {
	// Connector makes connections; see Connector.
	Connector driver.Connector
	// PoolSize limits the connections. Default 8.
	PoolSize int
	// Exclusive declares that no other program writes to data_table. A changed row is then
	// reported as ErrCorrupt, instead of being served as Foreign.
	Exclusive bool
	// Patience is how long a call without a deadline waits for an unavailable database. Default 15 s.
	Patience time.Duration
	// Logger receives retries and warnings. If it is nil, nothing is logged.
	Logger *slog.Logger
}

func (c Config) internal() sqlstore.Config {
	return sqlstore.Config{
		Connector: c.Connector,
		PoolSize:  c.PoolSize,
		Exclusive: c.Exclusive,
		Patience:  c.Patience,
		Logger:    c.Logger,
	}
}

// Connector reads a DSN of github.com/go-sql-driver/mysql, which must name the database, and adds
// the settings that a Backend relies on.
//
// Errors: ErrInvalidArgument.
func Connector(dsn string) (driver.Connector, error) {
	return sqlstore.TextConnector(dsn)
}

// Open connects, makes the tables that are missing, and reads the server's limits.
//
// Errors: those of objects.Backend; ErrConflict when there is a data_table whose keys the database
// does not compare by bytes.
func Open(ctx context.Context, cfg Config) (*Backend, error) {
	return sqlstore.Open(ctx, cfg.internal())
}

// OpenServer is like Open, but connects to s. It creates a missing database if the user has
// permission.
//
// Errors: those of Open, ErrInvalidArgument, ErrForbidden.
func OpenServer(ctx context.Context, s Server, cfg Config) (*Backend, error) {
	return sqlstore.OpenServer(ctx, s, cfg.internal())
}

// Setup returns the statements that a managed server runs at each start. They ensure that the
// database exists, and that the user has all privileges and these passwords.
func Setup(engine wire.Engine, user, database string, to Passwords) string {
	return sqlstore.Setup(engine, user, database, to)
}
