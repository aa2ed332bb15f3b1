package sqlite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/internal/lib/atomicfile"
	"github.com/framedb/framedb/internal/lib/shell"
	"github.com/framedb/framedb/internal/lib/units"
	"github.com/framedb/framedb/internal/persistent/sqlitedb"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
)

const (
	// retryPause follows a failed conversion. Calls wait during each attempt, so they are rare.
	retryPause = 10 * time.Minute
	// emptyServer is a generous size of MariaDB's files without rows.
	emptyServer = 192 << 20
)

// conversion is one attempt to move a bucket's rows to MariaDB.
type conversion struct {
	cancel context.CancelFunc
	rows   atomic.Int64

	done  chan struct{}
	err   error     // set before done is closed
	ended time.Time // likewise
}

func (c *conversion) isRunning() bool {
	if c == nil {
		return false
	}

	select {
	case <-c.done:
		return false
	default:
		return true
	}
}

func (c *conversion) stop() {
	if c != nil {
		c.cancel()
		<-c.done
	}
}

// obstacle says why a bucket stays in SQLite, and what helps.
type obstacle struct{ reason, remedy, command string }

func (f *folder) isConversionDueLocked() bool {
	return f.d.cfg.IsShared() && f.obstacleLocked() == nil
}

// obstacleLocked returns nil if a conversion may begin, or is running.
func (f *folder) obstacleLocked() *obstacle {
	if f.conversion.isRunning() {
		return nil
	}
	if f.d.cfg.PrefersTiDB {
		remedy := "Remove that setting, and restart the agent. Existing instances keep TiDB if tidb-server is in PATH."
		return &obstacle{"its setting tidb_server would give the bucket TiDB instead of MariaDB", remedy, ""}
	}
	if !f.d.HasMariaDB() {
		return &obstacle{"it has no MariaDB", "Install MariaDB there. The bucket then converts itself.", "apt-get install mariadb-server-core"}
	}

	// InnoDB may leave its pages half empty.
	needed := int64(emptyServer)
	if info, err := os.Stat(f.file()); err == nil {
		needed += 2 * info.Size()
	}
	if room, err := f.d.cfg.Room(); err == nil && room < needed {
		reason := fmt.Sprintf("a copy in MariaDB needs %s beyond storage_min_free", units.FormatSize((needed>>20+1)<<20))
		return &obstacle{reason, "Free some space on the disk of bodies_dir. The bucket then converts itself.", shell.Join("df", "-h", f.d.cfg.Dir)}
	}

	if last := f.conversion; last != nil && last.err != nil && time.Since(last.ended) < retryPause {
		reason := "its conversion to MariaDB has failed: " + wire.AsError(last.err).Message
		return &obstacle{reason, "Remove that cause. The agent tries again every ten minutes, and when it starts.", "framedb bucket check " + string(f.id)}
	}
	return nil
}

// startConversion starts a goroutine that takes no lock of the folder. Nobody else acts while it runs.
func (f *folder) startConversion(spec wire.StorageSpec, password deploy.StoragePassword) *conversion {
	ctx, cancel := context.WithCancel(context.Background())
	c := &conversion{cancel: cancel, done: make(chan struct{})}
	log := f.d.cfg.Logger.With("framedb_id", f.id)

	go func() {
		defer close(c.done)
		defer cancel()

		log.Info("converting a database from SQLite to MariaDB")
		c.err = f.convert(ctx, spec, password, func(rows int64) { c.rows.Add(rows) })
		c.ended = time.Now()

		if c.err == nil {
			log.Info("the database is converted to MariaDB", "rows", c.rows.Load())
		} else if ctx.Err() == nil {
			log.Warn("the conversion to MariaDB has failed", "err", c.err)
		}
	}()
	return c
}

// convert leaves one of two states, wherever it ends. While the marker exists, SQLite has the bucket,
// nobody has been told of MariaDB, and the next Apply discards that. Afterwards MariaDB has it.
func (f *folder) convert(ctx context.Context, spec wire.StorageSpec, password deploy.StoragePassword, progress func(int64)) error {
	for _, step := range []struct {
		name string
		do   func() error
	}{
		{"mark the folder", func() error { return atomicfile.Write(f.marker(), nil, 0o600) }},
		{"discard a former copy", func() error { return f.server.RemoveStorage(ctx, f.id) }},
		{"start MariaDB", func() error { return f.server.ApplyStorage(ctx, f.id, spec, password) }},
		{"close SQLite", func() error { return f.d.cfg.Files.Close(f.file()) }},
		{"copy the rows", func() error { return f.copyRows(ctx, password, progress) }},
		{"switch to MariaDB", f.removeMarker},
		{"set SQLite aside", f.retire},
	} {
		f.d.beforeStep(step.name)
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := step.do(); err != nil {
			return fmt.Errorf("%s: %w", step.name, err)
		}
	}
	return nil
}

func (f *folder) retire() error {
	f.d.cfg.Files.Retire(f.file())
	_, err := f.moveAside()
	return err
}

// copyRows opens the file for itself, so that no call of a program reaches it.
func (f *folder) copyRows(ctx context.Context, password deploy.StoragePassword, progress func(int64)) error {
	seen, err := f.server.ObserveStorage(ctx, f.id)
	if err != nil {
		return err
	}
	if !seen.Running {
		return wire.Errorf(wire.CodeUnavailable, "%s", seen.Reason)
	}
	to := sqlstore.Server{
		Address: net.JoinHostPort(seen.Host, strconv.Itoa(seen.Port)), Socket: seen.Socket,
		User: wire.DefaultStorageUser, Password: cmp.Or(password.Password, f.d.cfg.Password), Database: wire.DefaultDatabase,
	}

	var own sqlitedb.Files
	if err := own.Open(f.file()); err != nil {
		return err
	}
	err = sqlstore.Convert(ctx, own.At(f.file()), to, progress)
	return errors.Join(err, own.CloseAll())
}

// removeMarker first syncs the folder, so that no power cut brings back what it had before.
func (f *folder) removeMarker() error {
	if err := atomicfile.TrySyncDir(f.path); err != nil {
		return err
	}
	if err := os.Remove(f.marker()); err != nil {
		return err
	}
	return atomicfile.TrySyncDir(f.dir())
}

// discardCopy frees the space of a conversion that has not finished. If that fails, the marker stays.
func (f *folder) discardCopy(ctx context.Context) {
	err := f.server.RemoveStorage(ctx, f.id)
	if err == nil {
		err = f.removeMarker()
	}
	if err != nil {
		f.d.cfg.Logger.Warn("the unfinished copy of a database stays", "framedb_id", f.id, "err", err)
	}
}
