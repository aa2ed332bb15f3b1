package process

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/redisacl"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
)

// restartGrace is how long a database may take to shut down before it is killed. A kill
// loses no data, but slows the next start.
const restartGrace = 20 * time.Second

// storageApply is the state of one ApplyStorage.
type storageApply struct {
	*Driver
	lock      *dirLock
	s         *storage
	spec      wire.StorageSpec
	passwords sqlstore.Passwords
	db        database
}

// database is a kind of database server.
type database interface {
	kind() kind
	engine() wire.Engine
	program() string
	// config returns the configuration file. Errors: ErrInvalidArgument with the parameter as
	// Field.
	config(s *storage, spec *wire.StorageSpec) ([]byte, error)
	// check lets the program validate a configuration without affecting the running server.
	// Errors: ErrInvalidArgument with the program's message.
	check(ctx context.Context, s *storage, conf []byte) error
	// create initializes an empty database in dir. The caller has written setup.sql.
	create(ctx context.Context, s *storage, conf []byte, dir string) error
	// setsUpAtStart reports whether every start executes setup.sql, not only the first.
	setsUpAtStart() bool
	// settingsSQL returns statements for settings that the configuration file cannot hold.
	settingsSQL() string
}

// ApplyStorage implements deploy.StorageDriver. It restarts a server whose configuration
// has changed. If the new configuration is invalid, the server keeps running with the old
// one.
func (d *Driver) ApplyStorage(ctx context.Context, id wire.FrameDBID, spec wire.StorageSpec, password deploy.StoragePassword) error {
	return d.applyStorage(ctx, d.placeOf(id), spec, password)
}

func (d *Driver) applyStorage(ctx context.Context, at place, spec wire.StorageSpec, password deploy.StoragePassword) error {
	if err := spec.Validate(); err != nil {
		return err
	}
	if spec.External != nil {
		return wire.InField("external", wire.Errorf(wire.CodeInvalidArgument, "the process driver does not manage external servers"))
	}
	t, err := d.takeStorage(ctx, at)
	if err != nil {
		return err
	}
	defer d.release(t)
	accepted := d.accepted()
	a := &storageApply{Driver: d, lock: t, spec: spec, passwords: sqlstore.PasswordsOf(password.Password, password.Former, password.Changing, accepted.Admin)}
	procs, err := d.scanStorage()
	if err != nil {
		return err
	}
	if a.s, err = d.loadStorage(at, procs); err != nil {
		return err
	}
	if err := a.explainDenial(ctx, a.run(ctx, accepted)); err != nil {
		t.reasons[a.s.server().conf()] = wire.AsError(err).Message
		return err
	}
	delete(t.reasons, a.s.server().conf())
	return nil
}

func (a *storageApply) run(ctx context.Context, accepted redisacl.Passwords) error {
	var err error
	if a.db, err = a.cfg.database(a.s.file.Kind); err != nil {
		return err
	}
	if err := a.prepare(ctx); err != nil {
		return err
	}
	if stamped(a.s.dir, accepted) {
		return a.ensureServer(ctx)
	}
	return stampAfter(a.s.dir, accepted, func() error { return a.ensureServer(ctx) })
}

// ensureServer makes the server run with the wanted configuration and passwords.
func (a *storageApply) ensureServer(ctx context.Context) error {
	conf, err := a.db.config(a.s, &a.spec)
	if err != nil {
		return err
	}
	srv := a.server()
	id, running, err := a.checkServer(a.lock, srv)
	if err != nil {
		return err
	}
	before, err := os.ReadFile(srv.conf())
	same := err == nil && servesAs(before, conf)
	if !same {
		if err := a.db.check(ctx, a.s, conf); err != nil {
			return err
		}
	}
	switch {
	case running && (same || err != nil): // do not restart if the old configuration is unreadable
		if err := writeJSON(srv.pidFile(), id); err != nil {
			return err
		}
		if err := a.awaitResponse(ctx, srv, id); err != nil { // it may have been started just now
			return err
		}
		return a.setPassword(ctx)
	case running:
		a.log.Info("restarting a database with a new configuration", "framedb_id", a.s.id)
		return a.restart(ctx, conf)
	}
	if err := emptyDir(a.s.tmp()); err != nil {
		return err
	}
	if err := a.create(ctx, conf); err != nil {
		return err
	}
	return a.start(ctx, conf)
}

// server returns the instance's server with its executable and readiness check.
func (a *storageApply) server() server {
	srv := a.s.server()
	srv.program = a.db.program()
	srv.responds = func(ctx context.Context) bool {
		_, err := a.login(a.passwords.Password).Ask(ctx)
		return err == nil || errors.Is(err, wire.ErrForbidden)
	}
	return srv
}

// login returns the connection settings. They prefer the socket, which cannot lead to
// another server.
func (a *storageApply) login(password string) sqlstore.Server {
	return sqlstore.Server{
		Address: address(a.s.server().Endpoint), Socket: a.s.socket,
		User: wire.DefaultStorageUser, Password: password,
	}
}

// prepare assigns a directory and a port. The port is permanent once the server has run;
// until then it is replaced if another program takes it. So is that of a bucket which
// moves to another host, because agents look it up.
func (a *storageApply) prepare(ctx context.Context) error {
	if _, err := os.Stat(a.s.data()); err == nil {
		a.s.file.Born = true
	} else if !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("inspect the data: %w", err)
	}
	file := a.s.file
	file.Kind = a.db.kind()
	file.Host = a.hostOf(&a.spec)
	isMoved, err := a.moveTo(ctx, file.Host)
	if err != nil {
		return err
	}
	if a.s.inFolder() {
		if err := a.endDisplaced(ctx); err != nil {
			return err
		}
		if err := a.endInherited(ctx); err != nil {
			return err
		}
		if err := a.ensureFolderPort(ctx, file.Host, &file.Port); err != nil {
			return err
		}
	} else if !file.Born || file.Port == 0 || (isMoved && a.spec.Layout().IsBucket()) {
		if err := a.ensurePort(ctx, file.Host, a.s.server(), &file.Port, a.cfg.BaseStoragePort); err != nil {
			return err
		}
	}
	if file == a.s.file && !a.s.reconstructed {
		return nil
	}
	if err := makeDir(a.s.dir, 0o700); err != nil {
		return err
	}
	a.s.file = file
	return a.saveState()
}

func (a *storageApply) saveState() error {
	if err := writeJSON(filepath.Join(a.s.dir, storageName), a.s.file); err != nil {
		return err
	}
	a.s.reconstructed = false
	return nil
}

// create initializes the data in a temporary directory and renames it, so the data is
// never incomplete. It never recreates missing data, which may be on an unmounted disk.
func (a *storageApply) create(ctx context.Context, conf []byte) error {
	if a.s.file.Born {
		if _, err := os.Stat(a.s.data()); err != nil {
			return wire.Errorf(wire.CodeUnavailable,
				"its data directory is missing, %v: restore it (is a disk not mounted?), or remove the instance and create it again", err)
		}
		return nil
	}
	fresh := filepath.Join(a.s.dir, freshDataName)
	if err := emptyDir(fresh); err != nil {
		return err
	}
	a.log.Info("creating a database", "framedb_id", a.s.id, "engine", a.db.engine(), "dir", a.s.dir)
	if err := writeFile(a.s.setup(), []byte(a.setupSQL())); err != nil {
		return err
	}
	if err := a.db.create(ctx, a.s, conf, fresh); err != nil {
		os.RemoveAll(fresh)
		return err
	}
	if err := writeIdentity(fresh, &a.spec); err != nil {
		return err
	}
	if err := syncAll(fresh); err != nil {
		return fileError(fresh, err)
	}
	if err := os.Rename(fresh, a.s.data()); err != nil {
		return fileError(fresh, err)
	}
	a.s.file.Born = true
	return a.saveState()
}

func emptyDir(path string) error {
	if err := os.RemoveAll(path); err != nil {
		return err
	}
	return makeDir(path, 0o700)
}

func (a *storageApply) setupSQL() string {
	return a.db.settingsSQL() + sqlstore.Setup(a.db.engine(), wire.DefaultStorageUser, wire.DefaultDatabase, a.passwords)
}

func (a *storageApply) start(ctx context.Context, conf []byte) error {
	if err := writeFile(a.s.setup(), []byte(a.setupSQL())); err != nil {
		return err
	}
	if err := a.Driver.start(ctx, a.server(), conf); err != nil {
		return err
	}
	return a.setPassword(ctx)
}

func (a *storageApply) restart(ctx context.Context, conf []byte) error {
	if err := a.end(ctx, a.server(), restartGrace); err != nil {
		return err
	}
	return a.start(ctx, conf)
}

// setPassword makes the running server accept exactly the desired passwords.
func (a *storageApply) setPassword(ctx context.Context) error {
	set, err := os.ReadFile(a.s.setup())
	_, loginErr := a.login(a.passwords.Password).Ask(ctx)
	if err == nil && string(set) == a.setupSQL() && loginErr == nil {
		return nil
	}
	refused := a.login(a.passwords.Password).SetPassword(ctx, a.passwords)
	if errors.Is(refused, wire.ErrForbidden) && a.passwords.HasFormer {
		refused = a.login(a.passwords.Former).SetPassword(ctx, a.passwords)
	}
	switch {
	case refused == nil:
		return writeFile(a.s.setup(), []byte(a.setupSQL()))
	case errors.Is(refused, wire.ErrForbidden) && a.db.setsUpAtStart() && string(set) != a.setupSQL():
		a.log.Warn("a database rejects both the new and the former password; restarting it to set the new one", "framedb_id", a.s.id)
		conf, err := os.ReadFile(a.s.server().conf())
		if err != nil {
			return err
		}
		return a.restart(ctx, conf)
	}
	return fmt.Errorf("set its password: %w", refused)
}
