package galera

import (
	"context"
	"database/sql"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/sqlconn"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
)

// adminUser is the account of a member's own agent. It does not depend on the instance's password, which
// may change while that agent is down.
const adminUser = "framedb_agent"

// Setup returns the statements that a member executes before it takes clients. It rejects their queries
// until [Admin.Open].
func Setup(adminPassword string, passwords sqlstore.Passwords) string {
	return sqlstore.Setup(wire.EngineMariaDB, adminUser, wire.DefaultDatabase, sqlstore.Passwords{Password: adminPassword}) +
		userSetup(passwords) +
		"SET GLOBAL wsrep_reject_queries=ALL;\n"
}

// uncopiedTables selects those of FrameDB's tables that Galera does not copy, although it should. Each member has its own room.
const uncopiedTables = "SELECT table_name AS name FROM information_schema.tables WHERE table_schema = '" + wire.DefaultDatabase + "'" +
	" AND (table_name = 'data_table' OR LEFT(table_name, 8) = 'framedb_') AND LEFT(table_name, 12) <> 'framedb_room' AND engine <> 'InnoDB'"

// ConvertTables follows Setup on the database of a single copy. Later it would be too late: each member would
// convert the rows that it happens to have.
const ConvertTables = "BEGIN NOT ATOMIC FOR t IN (" + uncopiedTables + ") DO " +
	"EXECUTE IMMEDIATE CONCAT('ALTER TABLE " + wire.DefaultDatabase + ".`', t.name, '` ENGINE=InnoDB'); END FOR; END;\n"

func userSetup(passwords sqlstore.Passwords) string {
	return sqlstore.Setup(wire.EngineMariaDB, wire.DefaultStorageUser, wire.DefaultDatabase, passwords)
}

// Admin is the connection of an agent to its own member. Its sessions are not replicated.
type Admin struct{ db *sql.DB }

// NewAdmin does not connect yet.
func NewAdmin(address, password string) (*Admin, error) {
	cfg := mysql.NewConfig()
	cfg.Net, cfg.Addr, cfg.User, cfg.Passwd = "tcp", address, adminUser, password
	cfg.Params = map[string]string{"wsrep_on": "OFF"} // such a session is not rejected
	cfg.Timeout, cfg.Logger = 3*time.Second, &mysql.NopLogger{}

	connector, err := mysql.NewConnector(cfg)
	if err != nil {
		return nil, err
	}

	db := sql.OpenDB(connector)
	db.SetMaxOpenConns(1)
	return &Admin{db}, nil
}

// Close closes the connection.
func (a *Admin) Close() error { return a.db.Close() }

// Status is what a server says about itself.
type Status struct {
	ClusterName     string
	Version         Version
	Primary, Synced bool
	// Open says that it takes queries.
	Open bool
	// Committed is its latest commit, which may not be synced yet.
	Committed GTID
	View      []wire.NodeName
	ViewID    int64
}

// Status asks the server.
func (a *Admin) Status(ctx context.Context) (Status, error) {
	values, err := sqlconn.Show(ctx, a.db, "SHOW GLOBAL STATUS WHERE Variable_name IN ('wsrep_cluster_status', 'wsrep_local_state',"+
		" 'wsrep_local_state_uuid', 'wsrep_last_committed', 'wsrep_incoming_addresses', 'wsrep_cluster_conf_id', 'wsrep_cluster_size',"+
		" 'wsrep_cluster_weight')")
	if err != nil {
		return Status{}, err
	}

	const variables = "SELECT @@wsrep_cluster_name, @@wsrep_reject_queries, @@version"
	var s Status
	var rejects, version string
	if err := a.db.QueryRowContext(ctx, variables).Scan(&s.ClusterName, &rejects, &version); err != nil {
		return Status{}, err
	}

	const synced = "4"
	s.Open, s.Version = rejects == "NONE", ParseVersion(version)
	s.Primary, s.Synced = values["wsrep_cluster_status"] == "Primary", values["wsrep_local_state"] == synced
	s.Committed.UUID = values["wsrep_local_state_uuid"]
	s.Committed.Seqno, _ = strconv.ParseInt(values["wsrep_last_committed"], 10, 64)
	if !s.Primary {
		return s, nil
	}

	s.ViewID, _ = strconv.ParseInt(values["wsrep_cluster_conf_id"], 10, 64)
	s.View = namesIn(values["wsrep_incoming_addresses"])
	size := values["wsrep_cluster_size"]

	// Galera skips a view that came with a full copy, and keeps the names of the view before. The weight
	// counts the members that it reaches now, so it tells this case from a change that is under way.
	if size != strconv.Itoa(len(s.View)) && size == values["wsrep_cluster_weight"] {
		var addresses string
		const stored = "SELECT GROUP_CONCAT(node_incoming_address) FROM mysql.wsrep_cluster_members"
		if err := a.db.QueryRowContext(ctx, stored).Scan(&addresses); err != nil {
			return Status{}, err
		}
		s.View = namesIn(addresses)
	}

	// The names change first. The size and the ID follow once the server has applied all that came before.
	if size != strconv.Itoa(len(s.View)) {
		return Status{}, errors.New("its view is changing")
	}
	return s, nil
}

func namesIn(addresses string) (names []wire.NodeName) {
	for address := range strings.SplitSeq(addresses, ",") {
		name, _, _ := strings.Cut(address, ":")
		names = append(names, wire.NodeName(name))
	}
	return names
}

const rejectQueries = "SET GLOBAL wsrep_reject_queries=ALL_KILL"

// Reject makes the server reject queries, and ends the connections of its clients.
func (a *Admin) Reject(ctx context.Context) error {
	_, err := a.db.ExecContext(ctx, rejectQueries)
	return err
}

// Sync writes all that the server has committed to its disk. Only the member on which a commit began does so by itself.
func (a *Admin) Sync(ctx context.Context) error {
	_, err := a.db.ExecContext(ctx, "FLUSH LOCAL ENGINE LOGS")
	return err
}

// SetPasswords changes the passwords of the instance's user on this server.
func (a *Admin) SetPasswords(ctx context.Context, passwords sqlstore.Passwords) error {
	for statement := range strings.Lines(userSetup(passwords)) {
		if _, err := a.db.ExecContext(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}

// UncopiedTable returns one of FrameDB's tables whose engine is not InnoDB, or "".
func (a *Admin) UncopiedTable(ctx context.Context) (table string, err error) {
	err = a.db.QueryRowContext(ctx, uncopiedTables+" ORDER BY name LIMIT 1").Scan(&table)
	if errors.Is(err, sql.ErrNoRows) {
		return "", nil
	}
	return table, err
}
