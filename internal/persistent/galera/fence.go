package galera

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
)

// A member that was cut off while it took queries must take none after it rejoins, even if its agent is dead.
// So each of the three places has a table, and only the member in that place has a trigger on it. A new active
// member inserts a row into the tables of the other two. Their servers close themselves when they apply that row,
// and Galera lets no client in before that.

// fenceSchema has those tables. It is apart from the instance's database, which the removal of a bucket drops.
const fenceSchema = "framedb_agent"

// Fence is the table of one of the three places.
type Fence int

const fenceCount = 3

func (f Fence) name() string  { return fmt.Sprint("fence_", int(f)) }
func (f Fence) table() string { return fenceSchema + "." + f.name() }

// Arm makes the server close itself as soon as another member calls CloseOthers. It returns the number of such calls
// so far, for Open. It does nothing before the first member has created the tables.
func (a *Admin) Arm(ctx context.Context, own Fence) (closings int64, err error) {
	if tables, err := a.countFences(ctx); err != nil || tables < fenceCount {
		return 0, err
	}

	// Galera then runs the triggers of a table, unless the member that wrote the row had any on it.
	if _, err := a.db.ExecContext(ctx, "SET GLOBAL slave_run_triggers_for_rbr=YES"); err != nil {
		return 0, err
	}

	// A full copy brings the donor's trigger along.
	for f := range Fence(fenceCount) {
		statement := "DROP TRIGGER IF EXISTS " + f.table()
		if f == own {
			statement = "CREATE TRIGGER IF NOT EXISTS " + f.table() + " AFTER INSERT ON " + f.table() + " FOR EACH ROW " +
				"IF @@wsrep_reject_queries = 'NONE' THEN " + rejectQueries + "; END IF"
		}
		if _, err := a.db.ExecContext(ctx, statement); err != nil {
			return 0, err
		}
	}

	err = a.db.QueryRowContext(ctx, "SELECT COUNT(*) FROM "+own.table()).Scan(&closings)
	return closings, err
}

func (a *Admin) countFences(ctx context.Context) (tables int, err error) {
	err = a.db.QueryRowContext(ctx, "SELECT COUNT(*) FROM information_schema.tables WHERE table_schema = '"+fenceSchema+"'").Scan(&tables)
	return tables, err
}

// Open lets the server take queries. closings is what Arm has returned. Open fails if a member has called CloseOthers
// since, because the caller's decision may be older than that.
func (a *Admin) Open(ctx context.Context, own Fence, closings int64) error {
	statement := "SET GLOBAL wsrep_reject_queries=NONE"

	tables, err := a.countFences(ctx)
	if err != nil {
		return err
	}
	if tables >= fenceCount {
		statement = fmt.Sprintf("BEGIN NOT ATOMIC IF (SELECT COUNT(*) FROM %s) = %d THEN %s; "+
			"ELSE SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'another member has taken over meanwhile'; END IF; END",
			own.table(), closings, statement)
	}

	_, err = a.db.ExecContext(ctx, statement)
	return err
}

// CloseOthers closes each other member that is armed, now or when it rejoins. The server must be open.
// It has then applied all that the others have committed.
func (a *Admin) CloseOthers(ctx context.Context, own Fence) error {
	if err := a.createFences(ctx); err != nil {
		return err
	}
	if _, err := a.Arm(ctx, own); err != nil {
		return err
	}

	var inserts []string
	for f := range Fence(fenceCount) {
		if f != own {
			inserts = append(inserts, "INSERT INTO "+f.table()+" VALUES (NULL)")
		}
	}
	return a.replicate(ctx, inserts)
}

// createFences looks first, because Galera pauses all writes for DDL, even if that changes nothing.
func (a *Admin) createFences(ctx context.Context) error {
	if tables, err := a.countFences(ctx); err != nil || tables >= fenceCount {
		return err
	}

	statements := []string{"CREATE DATABASE IF NOT EXISTS " + fenceSchema}
	for f := range Fence(fenceCount) {
		statements = append(statements, "CREATE TABLE IF NOT EXISTS "+f.table()+" (id BIGINT AUTO_INCREMENT PRIMARY KEY) ENGINE=InnoDB")
	}
	return a.replicate(ctx, statements)
}

// replicate executes statements on all members, in a session that no later call gets.
func (a *Admin) replicate(ctx context.Context, statements []string) error {
	conn, err := a.db.Conn(ctx)
	if err != nil {
		return err
	}
	defer discard(conn)

	if _, err := conn.ExecContext(ctx, "SET SESSION wsrep_on=ON, wsrep_sync_wait=7"); err != nil {
		return err
	}
	for _, statement := range statements {
		if _, err := conn.ExecContext(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}

func discard(conn *sql.Conn) {
	_ = conn.Raw(func(any) error { return driver.ErrBadConn }) // it returns that error
	conn.Close()
}
