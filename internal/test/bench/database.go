package main

import (
	"context"
	"database/sql"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/go-sql-driver/mysql"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/routing/pool"
)

// databaseCommand returns MariaDB with the process driver's buffers, which syncs its log at
// each commit, or the tidb-server of the flag with its embedded store.
func (b *bench) databaseCommand(dir, socket string) *exec.Cmd {
	if b.tidbServer != "" {
		config := filepath.Join(dir, "tidb.toml")
		check(os.WriteFile(config, []byte("split-table = false\nlog.level = \"error\"\nstatus.report-status = false\n"), 0o600))
		cmd := command(b.tidbServer, []string{"--config=" + config, "--store=unistore", "--path=" + filepath.Join(dir, "data"), "--temp-dir=" + dir, "--socket=" + socket, "--host=127.0.0.1", "-P=0"})
		cmd.Dir = dir // for its slow log
		return cmd
	}
	return command("mariadbd", []string{
		"--no-defaults", "--user=root", "--datadir=" + dir, "--socket=" + socket, "--skip-networking", "--skip-grant-tables",
		"--character-set-server=utf8mb4", "--collation-server=utf8mb4_bin", "--innodb-buffer-pool-size=" + b.bufferPool, "--innodb-log-file-size=96M",
	})
}

// startDatabase starts a database and connects to it.
func (b *bench) startDatabase() (socket string, db *sql.DB) {
	dir := b.tempDir()
	socket = filepath.Join(dir, "s")
	s := b.startServer(b.databaseCommand(dir, socket), dir)
	b.cleanup(s.Kill) // a clean shutdown would flush the buffer pool
	b.database = s.Pid
	open := func(name string) *sql.DB {
		cfg := mysql.NewConfig()
		cfg.User, cfg.Net, cfg.Addr, cfg.DBName, cfg.MaxAllowedPacket = wire.DefaultStorageUser, "unix", socket, name, 0
		db := sql.OpenDB(must(mysql.NewConnector(cfg)))
		b.cleanup(db.Close)
		return db
	}
	admin := open("")
	s.await(b.ctx, admin.PingContext)
	must(admin.ExecContext(b.ctx, "CREATE DATABASE "+wire.DefaultDatabase))
	return socket, open(wire.DefaultDatabase)
}

// socketLocator locates the database in place of an agent.
type socketLocator string

func (s socketLocator) Locate(_ context.Context, id wire.FrameDBID) (pool.Place, error) {
	return pool.Place{ID: id, Kind: wire.KindStorage, Address: "127.0.0.1:0", Socket: string(s),
		User: wire.DefaultStorageUser, Database: wire.DefaultDatabase, Passwords: []string{""}}, nil
}

// openObjects returns the kind of store that client.Objects returns.
func (b *bench) openObjects(socket string) *objects.Store {
	p := pool.New(pool.Config{Locator: socketLocator(socket)})
	b.cleanup(func() error { p.Close(); return nil })
	return p.Store("bench")
}

// FrameDB's layout: a small object is one row, and a large one is split into chunks.
const (
	maxRow     = 6<<20 - 4<<10
	chunkSize  = 252 << 10
	chunkBatch = 32 // per transaction or query
)

// plainSQL stores one object in FrameDB's layout, using only the SQL driver. It has no
// checksums, conditions or metadata.
type plainSQL struct {
	db                                  *sql.DB
	putRow, getRow, putChunk, getChunks *sql.Stmt
}

func newPlainSQL(db *sql.DB) *plainSQL {
	must(db.Exec("CREATE TABLE chunks (k VARCHAR(255), n INT, data MEDIUMBLOB, PRIMARY KEY (k, n))"))
	return &plainSQL{
		db:        db,
		putRow:    must(db.Prepare("REPLACE INTO data_table (`key`, data) VALUES (?, ?)")),
		getRow:    must(db.Prepare("SELECT data FROM data_table WHERE `key` = ?")),
		putChunk:  must(db.Prepare("REPLACE INTO chunks VALUES (?, ?, ?)")),
		getChunks: must(db.Prepare("SELECT data FROM chunks WHERE k = ? AND n >= ? AND n < ? ORDER BY n")),
	}
}

// put copies data once, as FrameDB does when it reads from an io.Reader.
func (p *plainSQL) put(ctx context.Context, data []byte) error {
	if len(data) <= maxRow {
		return errOf(p.putRow.ExecContext(ctx, "peer", slices.Clone(data)))
	}
	n, buffer := 0, make([]byte, chunkSize)
	for batch := range slices.Chunk(data, chunkBatch*chunkSize) {
		tx, err := p.db.BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		put := tx.StmtContext(ctx, p.putChunk)
		for chunk := range slices.Chunk(batch, chunkSize) {
			if _, err := put.ExecContext(ctx, "peer", n, buffer[:copy(buffer, chunk)]); err != nil {
				return errors.Join(err, tx.Rollback())
			}
			n++
		}
		if err := tx.Commit(); err != nil {
			return err
		}
	}
	return nil
}

func (p *plainSQL) get(ctx context.Context, size int) error {
	if size <= maxRow {
		return p.getRow.QueryRowContext(ctx, "peer").Scan(new([]byte))
	}
	for n := 0; n*chunkSize < size; n += chunkBatch {
		rows, err := p.getChunks.QueryContext(ctx, "peer", n, n+chunkBatch)
		if err != nil {
			return err
		}
		for err == nil && rows.Next() {
			err = rows.Scan(new(sql.RawBytes))
		}
		if err := errors.Join(err, rows.Close(), rows.Err()); err != nil {
			return err
		}
	}
	return nil
}
