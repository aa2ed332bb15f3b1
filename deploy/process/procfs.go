package process

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/framedb/framedb/client/wire"
)

// identity identifies a process uniquely. A pid alone does not, because pids are reused.
type identity struct {
	// PID is 0 if a start began and its outcome was not recorded.
	PID int `json:"pid"`
	// StartTicks is when it started, in clock ticks since Boot (proc(5), field
	// 22 of /proc/<pid>/stat).
	StartTicks uint64 `json:"start_ticks"`
	// Boot is the kernel's boot_id. Ticks restart from zero at each boot.
	Boot string `json:"boot_id"`
}

// procStat holds the fields of /proc/<pid>/stat that the driver uses.
type procStat struct {
	state      byte
	parent     int
	session    int
	threads    int
	startTicks uint64
}

// isZombie reports whether the process has exited and only waits to be reaped. While other
// threads are still exiting, it may hold its port and does not count as gone.
func (s procStat) isZombie() bool { return s.state == 'X' || s.state == 'Z' && s.threads <= 1 }

func isNoProcess(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ESRCH)
}

// readStat reads /proc/<pid>/stat. If the process does not exist, the error satisfies
// isNoProcess.
func readStat(pid int) (procStat, error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return procStat{}, err
	}
	// The command name, in parentheses, may contain any character, so parsing starts after it.
	fields := strings.Fields(string(b[bytes.LastIndexByte(b, ')')+1:]))
	if len(fields) < 20 {
		return procStat{}, fmt.Errorf("/proc/%d/stat has %d fields", pid, len(fields))
	}
	s := procStat{state: fields[0][0]}
	var errs [4]error
	s.parent, errs[0] = strconv.Atoi(fields[1])
	s.session, errs[1] = strconv.Atoi(fields[3])
	s.threads, errs[2] = strconv.Atoi(fields[17])
	s.startTicks, errs[3] = strconv.ParseUint(fields[19], 10, 64)
	return s, errors.Join(errs[:]...)
}

// bootID returns what tells this boot from others. proc is the file system at /proc.
func bootID(proc fs.FS) (string, error) {
	id, err := fs.ReadFile(proc, "sys/kernel/random/boot_id")
	if err == nil {
		return strings.TrimSpace(string(id)), nil
	}

	// gVisor may have no ID. The time of the boot is the second choice, because Linux moves it with the clock.
	if errors.Is(err, fs.ErrNotExist) {
		stat, _ := fs.ReadFile(proc, "stat")
		for line := range strings.Lines(string(stat)) {
			if strings.HasPrefix(line, "btime ") {
				return strings.TrimSpace(line), nil
			}
		}
	}
	return "", fmt.Errorf("read the machine's boot ID in /proc: %w", err)
}

// alive reports whether the process with the given identity still runs. If the process is
// our child and has exited, alive reaps it and describes the exit in reason.
func (d *Driver) alive(id identity) (alive bool, reason string, err error) {
	if id.Boot != d.boot {
		return false, "", nil
	}
	s, err := readStat(id.PID)
	switch {
	case err != nil && isNoProcess(err):
		return false, "", nil
	case err != nil:
		return false, "", fmt.Errorf("inspect process %d: %w", id.PID, err)
	case s.startTicks != id.StartTicks:
		return false, "", nil // another process has the pid now
	case !s.isZombie():
		return true, "", nil
	case s.parent == os.Getpid():
		return false, reap(id.PID), nil
	}
	return false, "", nil
}

// reap collects an exited child and describes its exit.
func reap(pid int) string {
	var status syscall.WaitStatus
	if got, err := syscall.Wait4(pid, &status, syscall.WNOHANG, nil); err != nil || got != pid {
		return ""
	}
	if status.Signaled() {
		return fmt.Sprintf("killed by signal %d (%s)", int(status.Signal()), status.Signal())
	}
	return fmt.Sprintf("exited with status %d", status.ExitStatus())
}

// proc is a process that was found in the process table, with the address on
// its command line.
type proc struct {
	identity
	wire.Endpoint
}

// table maps configuration files to the processes that run with them, oldest first.
type table map[string][]proc

// scan finds the servers of clusters.
func (d *Driver) scan() (table, error) { return d.scanBy(d.serverOf) }

// scanFor finds the database servers if s is a database, and otherwise the servers of
// clusters.
func (d *Driver) scanFor(s server) (table, error) {
	if s.kind == redisServer || s.kind == sentinelServer || s.kind == forwarderServer {
		return d.scan()
	}
	return d.scanStorage()
}

// scanBy searches all command lines for servers that a driver started in this directory.
// It takes about 10 µs per process on the machine, so it is the fallback for missing
// files.
func (d *Driver) scanBy(serverOf func(argv []string) (server, bool)) (table, error) {
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return nil, fmt.Errorf("look for processes: %w", err)
	}
	procs := table{}
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}
		cmdline, err := os.ReadFile(filepath.Join("/proc", e.Name(), "cmdline"))
		if err != nil {
			continue // it ended meanwhile
		}
		s, ok := serverOf(strings.Split(strings.TrimSuffix(string(cmdline), "\x00"), "\x00"))
		if !ok {
			continue
		}
		if id, ok := d.leader(pid); ok {
			procs[s.conf()] = append(procs[s.conf()], proc{id, s.Endpoint})
		}
	}
	for _, same := range procs {
		slices.SortFunc(same, func(a, b proc) int { return cmp.Compare(a.StartTicks, b.StartTicks) })
	}
	return procs, nil
}

// serverOf returns the server with exactly this command line. The exact match excludes
// other programs that name the configuration file, such as an editor.
func (d *Driver) serverOf(argv []string) (server, bool) {
	if len(argv) < 6 {
		return d.forwarderOf(argv)
	}
	dir, file := filepath.Split(argv[1])
	port, err := strconv.Atoi(argv[5])
	s := server{kind: kind(strings.TrimSuffix(file, ".conf")), dir: filepath.Clean(dir), Endpoint: wire.Endpoint{Host: argv[3], Port: port}}
	s.tls = argv[4] == tlsPortFlag
	if err != nil || s.kind != redisServer && s.kind != sentinelServer || !slices.Equal(argv[1:], s.args()) {
		return server{}, false
	}
	cluster, ordinal := filepath.Split(s.dir)
	home, name := filepath.Split(filepath.Clean(cluster))
	_, ok := parseOrdinal(ordinal)
	return s, ok && wire.ClusterName(name).Validate() == nil && filepath.Clean(home) == d.cfg.Dir
}

// leader returns the identity of a session leader that shares our root directory. That
// excludes Redis' forked children, and containers, where the same path is another file.
func (d *Driver) leader(pid int) (identity, bool) {
	s, err := readStat(pid)
	if err != nil || s.session != pid || s.isZombie() {
		return identity{}, false
	}
	ourRoot, ourErr := os.Stat("/")
	theirRoot, err := os.Stat(fmt.Sprintf("/proc/%d/root", pid))
	if err != nil || ourErr != nil || !os.SameFile(ourRoot, theirRoot) {
		return identity{}, false
	}
	return identity{PID: pid, StartTicks: s.startTicks, Boot: d.boot}, true
}
