package process

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
)

var _ deploy.FolderDriver = (*Driver)(nil)

// place is where a persistent instance has its files.
type place struct {
	id  wire.FrameDBID
	dir string
	// identity is set if dir lies in the folder of that bucket, and not below StorageDir.
	identity string
}

func (at place) inFolder() bool { return at.identity != "" }

// placeOf returns the usual place of an instance.
func (d *Driver) placeOf(id wire.FrameDBID) place {
	return place{id: id, dir: filepath.Join(d.cfg.StorageDir, string(id))}
}

// placeInFolder reads a path of the form FOLDERS/NAME.IDENTITY/database.
func placeInFolder(dir string) (at place, ok bool) {
	folder := filepath.Base(filepath.Dir(dir))
	identity := strings.TrimPrefix(filepath.Ext(folder), ".")

	at = place{id: wire.FrameDBID(strings.TrimSuffix(folder, "."+identity)), dir: dir, identity: identity}
	return at, filepath.Base(dir) == deploy.DatabaseFolder && identity != "" && at.id.Validate() == nil
}

// InFolder implements deploy.FolderDriver.
func (d *Driver) InFolder(identity string) deploy.FolderStorage {
	return folderStorage{d, identity}
}

// folderStorage is the driver for the database in one bucket's folder.
type folderStorage struct {
	d        *Driver
	identity string
}

func (f folderStorage) placeOf(id wire.FrameDBID) place {
	dir := filepath.Join(f.d.cfg.FoldersDir, fmt.Sprintf("%s.%s", id, f.identity), deploy.DatabaseFolder)
	return place{id: id, dir: dir, identity: f.identity}
}

func (f folderStorage) StorageNodeBound() bool { return true }

func (f folderStorage) ObserveStorage(ctx context.Context, id wire.FrameDBID) (deploy.Storage, error) {
	return f.d.observeStorage(ctx, f.placeOf(id))
}

func (f folderStorage) ApplyStorage(ctx context.Context, id wire.FrameDBID, spec wire.StorageSpec, password deploy.StoragePassword) error {
	return f.d.applyStorage(ctx, f.placeOf(id), spec, password)
}

func (f folderStorage) RemoveStorage(ctx context.Context, id wire.FrameDBID) error {
	return f.d.deleteStorage(ctx, f.placeOf(id))
}

func (f folderStorage) SetAsideStorage(ctx context.Context, id wire.FrameDBID) (string, error) {
	return f.d.setAsideStorage(ctx, f.placeOf(id))
}

func (f folderStorage) StopStorage(ctx context.Context, id wire.FrameDBID) error {
	return f.d.stopStorage(ctx, f.placeOf(id))
}

// StopStorage implements deploy.FolderStorage.
func (d *Driver) StopStorage(ctx context.Context, id wire.FrameDBID) error {
	return d.stopStorage(ctx, d.placeOf(id))
}

// StopFolders implements deploy.FolderDriver.
func (d *Driver) StopFolders(ctx context.Context, id wire.FrameDBID) error {
	var failed error
	for _, at := range d.runningFolders() {
		if at.id == id {
			failed = errors.Join(failed, d.stopOwn(ctx, at))
		}
	}
	return failed
}

func (d *Driver) stopStorage(ctx context.Context, at place) error {
	return d.removeStorage(ctx, at, restartGrace, nil)
}

// closeFolders ends the databases in folders, so that an operator who has stopped the agent can copy
// or move them. It searches for processes only if a pid file is missing.
func (d *Driver) closeFolders(ctx context.Context) error {
	return errors.Join(parallel(d.runningFolders(), func(at place) error {
		t, err := d.acquire(ctx, at.dir)
		if err != nil {
			return err
		}
		defer d.release(t)

		s, err := d.loadObservedStorage(at)
		if err != nil {
			return err
		}
		return d.endOwn(ctx, s, closeGrace)
	})...)
}

// rememberRunningFolders finds the databases that a killed agent has left running.
func (d *Driver) rememberRunningFolders(procs table) {
	for conf, found := range procs {
		if at, ok := placeInFolder(filepath.Dir(conf)); ok && d.hasStarted(found[0].PID, found[0].Host) {
			d.ports.own(found[0].Port)
			d.rememberFolder(at, found[0].Port)
		}
	}
}

// endDisplaced ends a server whose folder was replaced while it ran, as by a copy or a mount. It has
// the right command line, but acknowledges puts into files that its next start will not find.
func (a *storageApply) endDisplaced(ctx context.Context) error {
	if !slices.ContainsFunc(a.s.procs, func(p proc) bool { return worksElsewhere(p.PID, a.s.dir) }) {
		return nil
	}

	a.log.Warn("the folder of a running database has been replaced; restarting it", "framedb_id", a.s.id, "dir", a.s.dir)
	return a.end(ctx, a.s.server(), 0) // an orderly stop would write into the new folder
}

// ensureFolderPort is like ensurePort. A folder may come from another machine, or from before the
// agent's start, so another server may have reserved its former port.
func (a *storageApply) ensureFolderPort(ctx context.Context, host string, port *int) error {
	_, running, _, err := a.find(a.s.server())
	if err != nil {
		return err
	}

	if running {
		a.ports.own(*port)
	} else {
		a.forgetFolder(a.s.place)
		if *port != 0 {
			*port, _ = a.ports.take(ctx, host, *port, *port) // 0 if it is taken
		}
		if *port == 0 {
			*port, err = a.takePort(ctx, host, a.cfg.BaseStoragePort)
		}
	}

	a.rememberFolder(a.s.place, *port)
	return err
}

func (d *Driver) rememberFolder(at place, port int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.folders[at] = port
}

// forgetFolder releases the port of a database that has ended.
func (d *Driver) forgetFolder(at place) {
	d.mu.Lock()
	port := d.folders[at]
	delete(d.folders, at)
	d.mu.Unlock()

	d.ports.release(port)
}

// runningFolders returns the folders whose database may be running.
func (d *Driver) runningFolders() []place {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Collect(maps.Keys(d.folders))
}

// worksElsewhere reports whether a process is known not to use the files in dir. The pid file in a
// copy of a folder names the server of the original.
func worksElsewhere(pid int, dir string) bool {
	theirs, err := os.Stat(fmt.Sprintf("/proc/%d/cwd", pid))
	if err != nil {
		return false
	}

	return !slices.ContainsFunc([]string{dir, filepath.Join(dir, dataName)}, func(path string) bool {
		ours, err := os.Stat(path)
		return err != nil || os.SameFile(ours, theirs)
	})
}
