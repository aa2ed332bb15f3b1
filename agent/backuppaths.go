package agent

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/agent/datadir"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/transfer/backup"
)

// backupPaths has the backup targets of a personal agent, which reads no configuration. It takes any
// directory, and remembers those that have a marker. It is safe for concurrent use.
type backupPaths struct {
	cfg backup.Config
	// check refuses a directory that must not be a target, and save stores the paths.
	check func(path string) error
	save  func(paths []string)

	mu    sync.Mutex
	repos map[string]*backup.Repository // guarded by mu
}

func loadBackupPaths(a *agent, cfg backup.Config) *backupPaths {
	file := a.dir.Join(datadir.BackupsFile)

	p := &backupPaths{cfg: cfg, repos: map[string]*backup.Repository{}}
	p.check = func(path string) error { return config.CheckBackupDirectory(&a.cfg, path, linkedDirectories(a)) }
	p.save = func(paths []string) {
		if err := a.dir.Write(file, strings.Join(paths, "\n")+"\n"); err != nil {
			a.log.Warn("a backup target cannot be remembered", "err", err)
		}
	}

	text, _ := os.ReadFile(file) // without it, the user gives the path again
	for path := range strings.SplitSeq(strings.TrimSpace(string(text)), "\n") {
		if repo, err := backup.New(backup.Target{Name: path, Directory: path}, cfg); err == nil {
			p.repos[path] = repo
		}
	}
	return p
}

func linkedDirectories(a *agent) (origins []string) {
	for _, p := range a.store.View().PersistentInstances() {
		for _, link := range p.Links {
			if _, _, isS3 := link.S3(); !isS3 {
				origins = append(origins, link.Origin)
			}
		}
	}
	return origins
}

func (p *backupPaths) targets() (all []wire.BackupTarget) {
	p.mu.Lock()
	defer p.mu.Unlock()

	for _, path := range slices.Sorted(maps.Keys(p.repos)) {
		all = append(all, wire.BackupTarget{Name: wire.BackupTargetName(path), Directory: path})
	}
	return all
}

func (p *backupPaths) repository(path string) (*backup.Repository, error) {
	if !filepath.IsAbs(path) {
		return nil, wire.InField("target", wire.Errorf(wire.CodeNotFound,
			"a personal agent has no named targets, such as %.100q: give the path of a directory", path))
	}

	path = filepath.Clean(path)
	if err := p.check(path); err != nil {
		return nil, wire.InField("target", err)
	}

	p.mu.Lock()
	repo := p.repos[path]
	p.mu.Unlock()
	if repo != nil {
		return repo, nil
	}

	repo, err := backup.New(backup.Target{Name: path, Directory: path}, p.cfg)
	if err == nil {
		err = repo.Probe(context.Background())
	}
	if err != nil {
		// A client would repeat a request that fails as unavailable.
		return nil, wire.InField("target", wire.Errorf(wire.CodeInvalidArgument, "%v", err))
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	if p.repos[path] == nil {
		p.repos[path] = repo
		p.save(slices.Sorted(maps.Keys(p.repos)))
	}
	return p.repos[path], nil
}
