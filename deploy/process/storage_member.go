package process

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/galera"
	"github.com/framedb/framedb/internal/persistent/startfault"
)

// The members of instances with three copies lie below StorageDir:
//
//	.copies/<identity>/storage/<id>/             the files of a plain instance, and those of package galera
//	.copies/<identity>/storage/<id>/ports.json   galera.Ports
//	.copies/<identity>/storage/<id>/bin/         a symlink to this program, for the state transfer
//
// The path ends like that of a plain instance, because clients check it: see internal/lib/serverid.
const (
	membersName     = ".copies"
	memberPortsName = "ports.json"
	memberBinName   = "bin"
)

// Members returns the host for the members of instances with three copies.
//
// Errors: ErrUnavailable if this machine cannot start one. The host can still stop and remove them.
func (d *Driver) Members() (galera.Host, error) {
	_, _, err := d.memberPrograms()
	return memberHost{d}, err
}

func (d *Driver) memberPrograms() (db database, library string, err error) {
	if d.cfg.Forwarder == "" {
		return nil, "", wire.Errorf(wire.CodeUnavailable, "the agent is part of another program, which cannot copy a database")
	}
	if strings.Contains(d.cfg.StorageDir, "'") { // MariaDB puts the path into a shell command
		return nil, "", wire.Errorf(wire.CodeUnavailable, "the path of the data directory has a single quote: give the agent another")
	}
	if db, err = d.cfg.mariadb(); err != nil {
		return nil, "", err
	}

	library, err = galera.FindLibrary()
	return db, library, err
}

type memberHost struct{ d *Driver }

func (h memberHost) placeOf(f galera.Folder) place {
	return place{id: f.ID, dir: filepath.Join(h.d.cfg.StorageDir, membersName, f.Identity, "storage", string(f.ID))}
}

// isMemberDir reports whether a directory is that of a member.
func (d *Driver) isMemberDir(dir string) bool {
	return strings.HasPrefix(dir, filepath.Join(d.cfg.StorageDir, membersName)+"/")
}

func (h memberHost) Folders() (folders []galera.Folder, err error) {
	found, err := fs.Glob(os.DirFS(h.d.cfg.StorageDir), membersName+"/*/storage/*")
	for _, path := range found {
		parts := strings.Split(path, "/")
		if id := wire.FrameDBID(parts[3]); id.Validate() == nil {
			folders = append(folders, galera.Folder{ID: id, Identity: parts[1]})
		}
	}
	return folders, err
}

// memberStorage is a member's directory while its lock is held.
type memberStorage struct {
	*storage
	lock  *dirLock
	ports galera.Ports
}

// with calls f with a member's lock.
func (h memberHost) with(ctx context.Context, folder galera.Folder, f func(m memberStorage) error) error {
	at := h.placeOf(folder)
	lock, err := h.d.takeStorage(ctx, at)
	if err != nil {
		return err
	}
	defer h.d.release(lock)

	m := memberStorage{lock: lock}
	if m.storage, err = h.load(at); err != nil {
		return err
	}
	if err := readJSON(filepath.Join(at.dir, memberPortsName), &m.ports); err != nil && !isLost(err) {
		return err
	}
	return f(m)
}

// load searches for the process only if its pid file cannot tell, because a member may be stopped for long.
func (h memberHost) load(at place) (*storage, error) {
	s, err := h.d.loadStorage(at, nil)
	if err != nil {
		return nil, err
	}

	if _, missing := os.Stat(s.server().pidFile()); s.reconstructed || (missing == nil && !s.server().hasPIDFile()) {
		return h.d.loadObservedStorage(at)
	}
	return s, nil
}

func portsOf(p *galera.Ports) []*int { return []*int{&p.SQL, &p.Group, &p.Incremental, &p.Transfer} }

func (h memberHost) Place(ctx context.Context, f galera.Folder) error {
	return h.with(ctx, f, func(m memberStorage) (err error) {
		if err := makeDir(m.dir, 0o700); err != nil {
			return err
		}

		for _, port := range portsOf(&m.ports) {
			if *port != 0 {
				continue
			}
			if *port, err = h.d.takePort(ctx, h.d.cfg.Host, h.d.cfg.BaseStoragePort); err != nil {
				return err
			}
		}
		return h.savePorts(m)
	})
}

func (h memberHost) savePorts(m memberStorage) error {
	if err := h.saveAddress(m); err != nil {
		return err
	}
	return writeJSON(filepath.Join(m.dir, memberPortsName), m.ports)
}

// Adopt leaves the other files of the single server. They keep a late ApplyStorage from creating an empty database.
func (h memberHost) Adopt(ctx context.Context, f galera.Folder, bucket string) error {
	single := h.singlePlaceOf(f.ID, bucket)
	return h.with(ctx, f, func(m memberStorage) error {
		if isThere(m.data()) {
			return moveData(single.dir, m.dir)
		}

		// The member takes over the port, so that calls in progress and SQL programs find it.
		seen, err := h.d.observeStorage(ctx, single)
		if err != nil {
			return err
		}
		if seen.Port != 0 && seen.Port != m.ports.SQL {
			h.d.ports.release(m.ports.SQL)
			m.ports.SQL = seen.Port
		}
		if err := h.savePorts(m); err != nil {
			return err
		}
		defer h.d.ports.own(m.ports.SQL) // removeStorage releases it

		return h.d.removeStorage(ctx, single, restartGrace, func(dir string) error {
			// With a ticket, the database is never deleted as an incomplete copy.
			if err := galera.Dir(dir).WriteTicket(galera.Ticket{Ticket: "adopted"}); err != nil {
				return err
			}
			return moveData(dir, m.dir)
		})
	})
}

// saveAddress records where a stopped server will listen. It follows the node's address.
func (h memberHost) saveAddress(m memberStorage) error {
	m.file = storageFile{Kind: mariadbServer, Host: h.d.cfg.Host, Port: m.ports.SQL, Born: true}
	return writeJSON(filepath.Join(m.dir, storageName), m.file)
}

func (h memberHost) Observe(ctx context.Context, f galera.Folder) (seen galera.Server, err error) {
	err = h.with(ctx, f, func(m memberStorage) error {
		seen = galera.Server{Dir: galera.Dir(m.dir), Host: m.file.Host, Ports: m.ports}
		if !m.exists() {
			return nil
		}

		srv := m.server()
		known := m.lock.reasons[srv.conf()]
		if _, seen.Running, err = h.d.checkServer(m.lock, srv); err != nil {
			return err
		}

		// describeEnd may read the log, so it runs only when checkServer has recorded a new exit.
		if ended := m.lock.reasons[srv.conf()]; ended != known {
			m.lock.reasons[srv.conf()] = describeEnd(srv, ended)
		}

		if !seen.Running {
			seen.Reason = m.lock.reasons[srv.conf()]
		}
		return nil
	})
	return seen, err
}

// startFailed is what reap returns for a MariaDB that could not start.
const startFailed = "exited with status 1"

// describeEnd quotes the log only for a failed start. A server that has run may have logged users' data.
func describeEnd(srv server, ended string) string {
	if ended != startFailed {
		return fmt.Sprintf("its server has ended (%s), see %s", ended, srv.log())
	}

	cause, cure := srv.loggedCause()
	return startfault.WithCure(fmt.Errorf("its server could not start: %s", cause), cure).Error()
}

func (h memberHost) Version(ctx context.Context) galera.Version {
	db, _, err := h.d.memberPrograms()
	if err != nil {
		return ""
	}

	output, _ := exec.CommandContext(ctx, db.program(), "--no-defaults", "--version").Output() // a start says what is wrong
	return galera.ParseVersion(string(output))
}

func (h memberHost) Create(ctx context.Context, f galera.Folder) error {
	db, _, err := h.d.memberPrograms()
	if err != nil {
		return err
	}

	return h.with(ctx, f, func(m memberStorage) error {
		if err := errors.Join(emptyDir(m.tmp()), makeDir(m.data(), 0o700)); err != nil {
			return err
		}
		if err := db.create(ctx, m.storage, nil, m.data()); err != nil {
			return err
		}
		return syncAll(m.data())
	})
}

// config returns the configuration of a member, which ends with some lines.
func (h memberHost) config(m memberStorage, spec *wire.StorageSpec, lines ...string) (database, []byte, error) {
	db, library, err := h.d.memberPrograms()
	if err != nil {
		return nil, nil, err
	}
	conf, err := db.config(m.storage, spec)
	if err != nil {
		return nil, nil, err
	}

	for _, line := range append(galera.BaseLines(library), lines...) {
		conf = append(conf, line+"\n"...)
	}
	return db, conf, emptyDir(m.tmp())
}

func (h memberHost) Recover(ctx context.Context, f galera.Folder, spec wire.StorageSpec) (position galera.GTID, err error) {
	err = h.with(ctx, f, func(m memberStorage) error {
		// MariaDB demands an address, although a recovery does not use it.
		db, conf, err := h.config(m, &spec, "skip_networking=ON", "wsrep_recover=ON", "wsrep_cluster_address=dummy://")
		if err != nil {
			return err
		}
		file := filepath.Join(m.dir, "recovery.conf")
		if err := errors.Join(writeFile(file, conf), dropUnfinishedTCLog(m.data())); err != nil {
			return err
		}

		output, err := mariadb{}.run(exec.CommandContext(ctx, db.program(), "--defaults-file="+file))
		var found bool
		if position, found = galera.RecoveredGTID(output); err != nil || !found {
			return wire.Errorf(wire.CodeUnavailable, "its database in %s cannot be opened: %q", m.data(), lastErrorOf(output))
		}
		return nil
	})
	return position, err
}

func (h memberHost) Start(ctx context.Context, f galera.Folder, spec wire.StorageSpec, options galera.Options, setup string) error {
	return h.with(ctx, f, func(m memberStorage) error {
		db, conf, err := h.config(m, &spec, options.Lines(f, &galera.Server{Host: h.d.cfg.Host, Ports: m.ports})...)
		if err != nil {
			return err
		}

		// An upgrade may have moved this program.
		bin := filepath.Join(m.dir, memberBinName)
		if err := errors.Join(emptyDir(bin), os.Symlink(h.d.cfg.Forwarder, filepath.Join(bin, galera.TransferProgram))); err != nil {
			return err
		}
		if err := errors.Join(makeDir(m.data(), 0o700), writeFile(m.setup(), []byte(setup)), h.saveAddress(m)); err != nil {
			return err
		}

		srv := m.server()
		srv.program = db.program()
		srv.responds = func(context.Context) bool { return true } // a full copy may come first
		srv.otherPorts = []int{m.ports.Group}
		if len(options.Peers) > 0 {
			srv.otherPorts = append(srv.otherPorts, m.ports.Incremental, m.ports.Transfer)
		}

		clear(m.lock.reasons)
		return h.d.start(ctx, srv, conf)
	})
}

// memberEnviron lets a server, which works in its data directory, find the program for the state transfer.
const memberEnviron = "PATH=../" + memberBinName + ":/usr/bin:/bin"

func (h memberHost) Stop(ctx context.Context, f galera.Folder) error {
	return h.with(ctx, f, func(m memberStorage) error {
		if !m.exists() {
			return nil
		}
		return h.d.end(ctx, m.server(), restartGrace)
	})
}

func (h memberHost) Kill(ctx context.Context, f galera.Folder) error {
	s, err := h.load(h.placeOf(f))
	if err != nil || !s.exists() {
		return err
	}

	id, running, _, err := h.d.find(s.server())
	if err != nil || !running {
		return err
	}
	return h.d.kill(ctx, id, 0)
}

func (h memberHost) Remove(ctx context.Context, f galera.Folder) error {
	if err := errors.Join(h.Stop(ctx, f), h.d.StopFolders(ctx, f.ID)); err != nil {
		return err
	}

	single, err := h.d.ObserveStorage(ctx, f.ID)
	if err == nil && single.Exists && single.Data.Place == "" {
		err = h.d.RemoveStorage(ctx, f.ID)
	}
	if err != nil {
		return err
	}

	return h.with(ctx, f, func(m memberStorage) error {
		top := filepath.Dir(filepath.Dir(m.dir))
		if err := discard(top, filepath.Join(h.d.cfg.StorageDir, removedPrefix+f.Identity)); err != nil {
			return err
		}

		h.d.ports.release(m.ports.SQL, m.ports.Group, m.ports.Incremental, m.ports.Transfer)
		return nil
	})
}

// reserveMemberPorts reserves the ports of existing members.
func (d *Driver) reserveMemberPorts() error {
	host := memberHost{d}
	folders, err := host.Folders()
	for _, f := range folders {
		var ports galera.Ports
		if readJSON(filepath.Join(host.placeOf(f).dir, memberPortsName), &ports) == nil {
			d.ports.own(ports.SQL, ports.Group, ports.Incremental, ports.Transfer)
		}
	}
	return err
}

// closeMembers ends the servers of all members.
func (d *Driver) closeMembers(ctx context.Context) error {
	host := memberHost{d}
	folders, err := host.Folders()

	failures := parallel(folders, func(f galera.Folder) error {
		s, err := host.load(host.placeOf(f))
		if err != nil || !s.exists() {
			return err
		}
		return d.end(ctx, s.server(), closeGrace)
	})
	return errors.Join(append(failures, err)...)
}
