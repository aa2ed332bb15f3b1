package addresses

import (
	"context"
	"crypto/tls"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"syscall"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/framedb/framedb/internal/persistent/sqlconn"
)

// probeTimeout bounds one probe. With downAfter and checkEvery, a hung server is left after 8 s
// at most.
const probeTimeout = 3 * time.Second

var errReadOnly = errors.New("it is read-only")

// probe logs in on a new connection, and returns n updated with the result.
func probe(ctx context.Context, n node, login sqlconn.Login) node {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	login.Address = n.address
	err := inspect(ctx, &n, login)
	if err == nil || isBusy(err) {
		n.problem, n.failures = "", 0
		return n
	}

	n.problem = problemOf(err)
	n.failures = min(n.failures+1, downAfter)
	return n
}

// inspect sets what it learns about the server. It need not have the database.
func inspect(ctx context.Context, n *node, login sqlconn.Login) error {
	database := login.Database
	login.Database = ""
	cfg := login.Config()
	cfg.Logger = &mysql.NopLogger{}
	connector, err := mysql.NewConnector(cfg)
	if err != nil {
		return err
	}
	db := sql.OpenDB(connector)
	defer db.Close()

	isGalera, err := sqlconn.CheckGalera(ctx, db)
	if isGalera || err == nil {
		n.isGalera, n.isStandalone = isGalera, !isGalera
	}
	if err != nil {
		return err
	}

	const query = "SELECT @@global.read_only, NOT EXISTS (SELECT 1 FROM information_schema.tables" +
		" WHERE table_schema = ? AND table_name = 'framedb_objects')"
	var readOnly string
	if err := db.QueryRowContext(ctx, query, database).Scan(&readOnly, &n.lacksTables); err != nil {
		return err
	}
	if readOnly != "0" && readOnly != "OFF" {
		return errReadOnly
	}

	return nil
}

// isBusy reports whether the server has too many connections. It serves those that it has, and the
// same load would fill the next server.
func isBusy(err error) bool {
	refusal, ok := errors.AsType[*mysql.MySQLError](err)
	if !ok {
		return false
	}

	switch refusal.Number {
	case 1040, 1203, 1226, 1461: // connections of the server, of all users, of this user; their statements
		return true
	}
	return false
}

func problemOf(err error) string {
	const accessDenied = 1045
	refusal, refused := errors.AsType[*mysql.MySQLError](err)
	_, unresolved := errors.AsType[*net.DNSError](err)
	_, unverified := errors.AsType[*tls.CertificateVerificationError](err)

	switch {
	case errors.Is(err, sqlconn.ErrNotPrimary), errors.Is(err, sqlconn.ErrNotSynced), errors.Is(err, errReadOnly):
		return err.Error()
	case refused && refusal.Number == accessDenied:
		return "it refuses the user or the password"
	case refused:
		return fmt.Sprintf("it answers with error %d", refusal.Number)
	case unresolved:
		return "its name cannot be resolved"
	case unverified:
		return "its certificate cannot be verified"
	case errors.Is(err, mysql.ErrNoTLS):
		return "it does not offer TLS"
	case errors.Is(err, syscall.ECONNREFUSED):
		return "it refuses connections"
	}

	return "it does not answer"
}
