package sqlstore

import (
	"context"
	"database/sql"
	"errors"

	"github.com/go-sql-driver/mysql"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/sqlconn"
)

// Server holds the address and credentials of a database.
type Server struct {
	Address string // host:port
	// Socket is the server's unix socket on this machine; "" for TCP.
	Socket         string
	User, Password string
	Database       string
	// TLS encrypts TCP connections and checks the server's certificate.
	TLS bool
	// CA holds the certificates, in PEM format, that replace the system's for that check.
	CA string

	embedded *Embedded // if set, the other fields are unused
}

// DSN returns the data source name for Connector, including the password. It cannot
// express CA, or a socket path that contains '@'; OpenServer can.
func (s Server) DSN() string { return s.config().FormatDSN() }

func (s Server) config() *mysql.Config {
	return sqlconn.Login{
		Address: s.Address, Socket: s.Socket, User: s.User, Password: s.Password, Database: s.Database, TLS: s.TLS, CA: s.CA,
	}.Config()
}

// complete returns cfg with the connector for s.
func (s Server) complete(cfg Config) (Config, error) {
	if s.embedded != nil {
		cfg.Connector, cfg.embedded = s.embedded.file, s.embedded
		return cfg, nil
	}

	connector, err := connectorOf(cfg.Route.Lead(s.config()), ownSettings)
	if err != nil {
		return cfg, err
	}

	cfg.Connector = cfg.Guard.Protect(connector)
	return cfg, nil
}

// bare returns a Backend that has not connected, and has no prepared statements.
func (s Server) bare(cfg Config) (*Backend, error) {
	cfg, err := s.complete(cfg)
	if err != nil {
		return nil, err
	}
	return newBackend(cfg), nil
}

// OpenServer is like Open, but connects to s. It creates a missing database if the user
// has permission.
//
// Errors: those of Open, ErrInvalidArgument, ErrForbidden.
func OpenServer(ctx context.Context, s Server, cfg Config) (*Backend, error) {
	cfg, err := s.complete(cfg)
	if err != nil {
		return nil, err
	}
	b, err := Open(ctx, cfg)
	if !errors.Is(err, wire.ErrNotFound) {
		return b, err
	}
	if err := s.createDatabase(ctx, cfg.Route); err != nil {
		return nil, err
	}
	return Open(ctx, cfg)
}

// createDatabase makes the database.
func (s Server) createDatabase(ctx context.Context, route *sqlconn.Route) error {
	create := createDatabase(s.Database)
	s.Database = ""
	return onOwnConnection(ctx, route.Lead(s.config()), func(db *sql.DB) error {
		_, err := db.ExecContext(ctx, create)
		return err
	})
}

// createDatabase returns the CREATE DATABASE statement.
func createDatabase(name string) string {
	return "CREATE DATABASE IF NOT EXISTS " + backquoted(name) + " CHARACTER SET utf8mb4 COLLATE utf8mb4_bin"
}
