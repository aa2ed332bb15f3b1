package sqlstore

import (
	"cmp"
	"context"
	"crypto/sha1"
	"database/sql"
	"errors"
	"fmt"
	"strings"

	"github.com/go-sql-driver/mysql"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/sqlconn"
)

// About holds a server's engine and version.
type About struct {
	Engine  wire.Engine
	Version string
}

// Ask opens a new connection and queries the server's version. The database need not
// exist.
//
// Errors: ErrForbidden (the server rejects the password), ErrUnavailable (also for a Galera
// node that is not synced), those of Backend, ctx.Err().
func (s Server) Ask(ctx context.Context) (About, error) {
	if s.embedded != nil {
		return s.embedded.ask(ctx)
	}

	s.Database = ""
	var info About
	err := onOwnConnection(ctx, s.config(), func(db *sql.DB) error {
		if err := db.QueryRowContext(ctx, "SELECT VERSION()").Scan(&info.Version); err != nil || engineOf(info.Version) == wire.EngineTiDB {
			return err
		}

		isNode, err := sqlconn.CheckGalera(ctx, db)
		if isNode && err != nil {
			return wire.Errorf(wire.CodeUnavailable, "%v", err)
		}
		return err
	})
	info.Engine = engineOf(info.Version)
	return info, err
}

// engineOf reads VERSION(): "8.0.11-TiDB-v8.5.0", "10.11.6-MariaDB", "8.0.36".
func engineOf(version string) wire.Engine {
	switch {
	case version == "":
		return ""
	case strings.Contains(version, "TiDB"):
		return wire.EngineTiDB
	case strings.Contains(version, "MariaDB"):
		return wire.EngineMariaDB
	}
	return wire.EngineMySQL
}

// Prepare makes the database and the tables that are missing.
//
// Errors: those of OpenServer.
func (s Server) Prepare(ctx context.Context) error {
	b, err := OpenServer(ctx, s, Config{PoolSize: 1})
	if err != nil {
		return err
	}
	return b.Close()
}

// Passwords are the passwords that a server should accept. Only MariaDB can accept Former
// in addition, for clients that have not switched yet.
type Passwords struct {
	Password  string
	Former    string
	HasFormer bool
}

// PasswordsOf returns the passwords that a managed database should accept. An empty one stands for the
// deployment's, deployment[0]. A database that uses the deployment's password also follows its rotation.
func PasswordsOf(password, former string, isChanging bool, deployment []string) Passwords {
	to := Passwords{Password: cmp.Or(password, deployment[0])}
	switch {
	case isChanging:
		to.Former, to.HasFormer = cmp.Or(former, deployment[0]), true
	case password == "" && len(deployment) > 1:
		to.Former, to.HasFormer = deployment[1], true
	}
	return to
}

// SetPassword changes the passwords of s.User.
//
// Errors: those of Ask.
func (s Server) SetPassword(ctx context.Context, to Passwords) error {
	info, err := s.Ask(ctx)
	if err != nil {
		return err
	}
	s.Database = ""
	return onOwnConnection(ctx, s.config(), func(db *sql.DB) error {
		_, err := db.ExecContext(ctx, "ALTER USER "+account(s.User)+identifiedClause(info.Engine, to))
		return err
	})
}

// Setup returns the statements that a managed server runs at each start, before it accepts
// clients. They ensure that the database exists, and that the user has all privileges and
// these passwords. They contain only password hashes.
func Setup(engine wire.Engine, user, database string, to Passwords) string {
	userAccount := account(user)
	return strings.Join([]string{
		"CREATE USER IF NOT EXISTS " + userAccount + identifiedClause(engine, to) + ";",
		"ALTER USER " + userAccount + identifiedClause(engine, to) + ";",
		"GRANT ALL PRIVILEGES ON *.* TO " + userAccount + " WITH GRANT OPTION;",
		createDatabase(database) + ";",
		"",
	}, "\n")
}

// account returns the SQL account name for user at any host.
func account(user string) string { return "'" + strings.ReplaceAll(user, "'", "''") + "'@'%'" }

func backquoted(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }

// identifiedClause returns the IDENTIFIED clause of CREATE USER and ALTER USER. It uses hashes,
// which need no escaping.
func identifiedClause(engine wire.Engine, to Passwords) string {
	if engine != wire.EngineMariaDB {
		return " IDENTIFIED WITH 'mysql_native_password' AS '" + nativePasswordHash(to.Password) + "'"
	}
	by := " IDENTIFIED VIA mysql_native_password USING '" + nativePasswordHash(to.Password) + "'"
	if to.HasFormer && to.Former != to.Password {
		by += " OR mysql_native_password USING '" + nativePasswordHash(to.Former) + "'"
	}
	return by
}

// nativePasswordHash returns the mysql_native_password hash of a password.
func nativePasswordHash(password string) string {
	once := sha1.Sum([]byte(password))
	return fmt.Sprintf("*%X", sha1.Sum(once[:]))
}

// onOwnConnection runs f on a connection of its own.
func onOwnConnection(ctx context.Context, cfg *mysql.Config, f func(*sql.DB) error) error {
	cfg.Timeout, cfg.ReadTimeout, cfg.WriteTimeout, cfg.Logger = dialTimeout, answerTimeout, answerTimeout, &mysql.NopLogger{}
	connector, err := mysql.NewConnector(cfg)
	if err != nil {
		return wire.Errorf(wire.CodeInvalidArgument, "invalid server address: %v", err)
	}
	db := sql.OpenDB(connector)
	defer db.Close()
	db.SetMaxOpenConns(1)
	if err := f(db); err != nil {
		if ctx.Err() != nil && errors.Is(err, ctx.Err()) {
			return err
		}
		_, result := classify(err)
		return result
	}
	return nil
}
