package process

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/sockets"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/persistent/startfault"
)

type kind string

const (
	redisServer    kind = "redis"
	sentinelServer kind = "sentinel"
	mariadbServer  kind = "mariadbd"
	tidbServer     kind = "tidb-server"

	forwarderServer kind = "forwarder"
)

const (
	// startTimeout is how long a server may take to answer for the first time. Redis answers
	// even while it loads an append-only file. A database that takes longer is left running,
	// so that it can finish starting.
	startTimeout = 10 * time.Second
	// stopGrace is how long a server has between SIGTERM and SIGKILL.
	stopGrace = 5 * time.Second
	// killTimeout bounds the wait after SIGKILL. A process that takes longer is stuck in the
	// kernel.
	killTimeout = 5 * time.Second
	// maxLog is the size in bytes above which a log is rotated at start.
	maxLog       = 8 << 20
	pollInterval = 5 * time.Millisecond
)

// server describes a Redis, Sentinel, forwarder or database, whether or not it is running.
type server struct {
	kind kind
	dir  string // holds the server's configuration, log and pid file
	wire.Endpoint
	socket string
	tls    bool // it starts, or started, with TLS; see provideTLS
	login  peerLogin
	procs  []proc // its processes, if the process table was scanned
	// program and answers are set for databases and forwarders. They are the executable and
	// its readiness check.
	program  string
	responds func(context.Context) bool
	// portable says that dir may be a copy, with the pid file of the original.
	portable bool
	// otherPorts lists Galera's ports. start checks them too, so that its error names the port that is taken.
	otherPorts []int
}

func (s server) conf() string    { return s.file(".conf") }
func (s server) log() string     { return s.file(".log") }
func (s server) pidFile() string { return s.file(".pid") }

func (s server) file(suffix string) string { return filepath.Join(s.dir, string(s.kind)+suffix) }

// args returns the server's arguments. They include the address for operators who run ps,
// and for scan, which has no other source when files are lost.
func (s server) args() []string {
	switch s.kind {
	case forwarderServer:
		return []string{ForwardCommand, s.conf(), address(s.Endpoint)}
	case mariadbServer:
		return []string{"--defaults-file=" + s.conf(), "--bind-address=" + s.Host, "--port=" + strconv.Itoa(s.Port)}
	case tidbServer:
		return []string{"--config=" + s.conf(), "--host=" + s.Host, "-P=" + strconv.Itoa(s.Port)}
	}
	args := []string{s.conf(), "--bind", s.Host, s.portFlag(), strconv.Itoa(s.Port)}
	if s.kind == sentinelServer {
		args = append(args, "--sentinel")
	}
	return args
}

// hasPIDFile reports whether the pid file names a process, running or not.
func (s server) hasPIDFile() bool {
	var id identity
	return readJSON(s.pidFile(), &id) == nil && id.PID != 0
}

// find uses the pid file and s.procs to determine whether the server runs. If this call
// discovers that it has exited, reason describes the exit.
func (d *Driver) find(s server) (id identity, running bool, reason string, err error) {
	if readJSON(s.pidFile(), &id) == nil {
		running, reason, err = d.alive(id)
		running = running && !(s.portable && worksElsewhere(id.PID, s.dir))
	}
	for _, p := range s.procs {
		if running || err != nil {
			break
		}
		id = p.identity
		running, _, err = d.alive(id)
	}
	return id, running, reason, err
}

// start starts a stopped server and waits until it answers.
func (d *Driver) start(ctx context.Context, s server, conf []byte) error {
	for _, port := range append([]int{s.Port}, s.otherPorts...) {
		e := wire.Endpoint{Host: s.Host, Port: port}
		free, err := portIsFree(ctx, e)
		if err != nil {
			return err
		}
		if !free {
			if found, err := d.adoptOrphan(s, identity{}); err != nil || found {
				return err
			}
			return portTaken(e)
		}
	}

	if err := makeDir(d.cfg.SocketDir, 0o755); err != nil {
		return err // the directory was deleted after New and cannot be recreated
	}
	if err := d.provideTLS(&s, conf); err != nil {
		return err
	}
	if err := s.sweep(); err != nil {
		return err
	}
	if err := writeFile(s.conf(), conf); err != nil {
		return err
	}
	id, err := d.fork(s)
	if err != nil {
		return err
	}
	d.log.Info("started", "kind", s.kind, "pid", id.PID, "address", address(s.Endpoint), "dir", s.dir)
	failed := d.awaitResponse(ctx, s, id)
	if failed == nil {
		d.ports.dropClaim(s.Port)
		return nil
	}
	if found, err := d.adoptOrphan(s, id); err != nil || found {
		return err
	}
	return failed
}

// adoptOrphan adopts a process, other than the recorded one, that runs as s, and reports whether it
// found such a process. A crashed driver may have forked a process that executed the
// server only after our scan. Whichever process starts second then finds the port taken.
func (d *Driver) adoptOrphan(s server, recorded identity) (bool, error) {
	procs, err := d.scanFor(s)
	if err != nil {
		return false, err
	}
	for _, p := range procs[s.conf()] {
		if p.identity != recorded {
			return true, writeJSON(s.pidFile(), p.identity)
		}
	}
	return false, nil
}

// sweep deletes the temporary files that interrupted full syncs or starts left in the server's
// directory.
func (s server) sweep() error {
	if s.kind == mariadbServer {
		return dropUnfinishedTCLog(filepath.Join(s.dir, dataName))
	}

	left, err := fs.Glob(os.DirFS(s.dir), "temp-*.rdb")
	if err != nil || s.kind != redisServer {
		return err
	}
	for _, name := range left {
		if err := sockets.Remove(filepath.Join(s.dir, name)); err != nil {
			return err
		}
	}
	return nil
}

// fork starts the process. It first writes pid 0 to the pid file, so that after a crash
// the next driver searches for the process instead of starting a second one.
func (d *Driver) fork(s server) (identity, error) {
	logFile, err := openLog(s.log())
	if err != nil {
		return identity{}, err
	}
	defer logFile.Close()
	null, err := os.Open(os.DevNull)
	if err != nil {
		return identity{}, err
	}
	defer null.Close()
	program, err := d.programOf(s)
	if err != nil {
		return identity{}, err
	}
	if err := writeJSON(s.pidFile(), identity{}); err != nil {
		return identity{}, err
	}
	attr := &os.ProcAttr{
		Dir:   s.dir,
		Env:   d.environOf(s),
		Files: []*os.File{null, logFile, logFile},
		Sys:   processAttr(d.cfg.DieWithParent),
	}
	p, err := startProcess(program, append([]string{program}, s.args()...), attr)
	if err != nil {
		os.Remove(s.pidFile())
		return identity{}, wire.Errorf(wire.CodeUnavailable, "start %s: %v", program, err)
	}
	defer p.Release() // it is found and reaped by its identity
	stat, err := readStat(p.Pid)
	if err != nil {
		return identity{}, fmt.Errorf("inspect process %d: %w", p.Pid, err)
	}
	id := identity{PID: p.Pid, StartTicks: stat.startTicks, Boot: d.boot}
	return id, writeJSON(s.pidFile(), id)
}

// programOf returns the executable of a server. A Sentinel falls back to redis-server, which is the same
// program. An upgrade of the package may remove redis-sentinel while the agent runs.
func (d *Driver) programOf(s server) (string, error) {
	if s.kind != redisServer && s.kind != sentinelServer {
		return s.program, nil
	}

	redis, sentinel, err := d.redisPrograms()
	if err != nil || s.kind == redisServer {
		return redis, err
	}
	if _, err := os.Stat(sentinel); errors.Is(err, fs.ErrNotExist) {
		return redis, nil
	}
	return sentinel, nil
}

// redisPrograms remembers only a success, so Redis can be installed while the driver runs.
func (d *Driver) redisPrograms() (redis, sentinel string, err error) {
	if !d.cfg.LazyRedis {
		return d.cfg.RedisServer, d.cfg.RedisSentinel, nil
	}

	d.redis.Lock()
	defer d.redis.Unlock()
	if d.redis.server == "" {
		if redis, sentinel, err = Programs(d.cfg.RedisServer, d.cfg.RedisSentinel); err != nil {
			return "", "", err
		}
		d.redis.server, d.redis.sentinel = redis, sentinel
	}
	return d.redis.server, d.redis.sentinel, nil
}

func openLog(path string) (*os.File, error) {
	if info, err := os.Stat(path); err == nil && info.Size() > maxLog {
		os.Rename(path, path+".1")
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return nil, fileError(path, err)
	}
	return f, nil
}

// awaitResponse returns when the process itself answers at its address.
func (d *Driver) awaitResponse(ctx context.Context, s server, id identity) error {
	ctx, cancel := context.WithTimeoutCause(ctx, startTimeout, errNoAnswer)
	defer cancel()
	for {
		alive, reason, err := d.alive(id)
		if err != nil {
			return err
		}
		if !alive {
			os.Remove(s.pidFile())

			cause, cure := s.loggedCause()
			err := wire.Errorf(wire.CodeUnavailable, "%s at %s %s after its start: %s", s.kind, address(s.Endpoint), ifEmpty(reason, "ended"), cause)
			if s.kind == mariadbServer && startfault.DenialIn(cause) != "" {
				return deniedError(err.Error())
			}
			if s.kind == mariadbServer && diskIsFull(cause) {
				return fileError(s.log(), fmt.Errorf("%w: %v", syscall.ENOSPC, err))
			}
			return startfault.WithCure(err, cure)
		}
		if d.responded(ctx, s, id) {
			return nil
		}
		if !retry.Sleep(ctx, pollInterval) {
			return fmt.Errorf("wait for %s at %s (see %s): %w", s.kind, address(s.Endpoint), s.log(), context.Cause(ctx))
		}
	}
}

func (d *Driver) responded(ctx context.Context, s server, id identity) bool {
	if s.responds != nil {
		return s.responds(ctx)
	}
	pid, err := d.queryPID(ctx, s.Endpoint)
	return err == nil && pid == id.PID
}

var errNoAnswer = wire.Errorf(wire.CodeUnavailable, "it does not answer within %v", startTimeout)

// end stops all processes of the server with SIGTERM, and with SIGKILL after grace. It
// signals only processes whose identity it has verified.
func (d *Driver) end(ctx context.Context, s server, grace time.Duration) error {
	for {
		id, running, _, err := d.find(s)
		if err != nil {
			return err
		}
		if !running {
			break
		}
		if err := d.kill(ctx, id, grace); err != nil {
			return fmt.Errorf("end %s at %s: %w", s.kind, address(s.Endpoint), err)
		}
		d.log.Info("ended", "kind", s.kind, "pid", id.PID, "address", address(s.Endpoint))
	}
	if err := os.Remove(s.pidFile()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (d *Driver) kill(ctx context.Context, id identity, grace time.Duration) error {
	p, err := os.FindProcess(id.PID) // a pidfd, which is safe against pid reuse
	if err != nil {
		return err
	}
	defer p.Release()
	for _, step := range []struct {
		signal  os.Signal
		timeout time.Duration
	}{{syscall.SIGTERM, grace}, {syscall.SIGKILL, killTimeout}} {
		// Checking after the pidfd is open proves that p is our process.
		if alive, _, err := d.alive(id); err != nil || !alive {
			return err
		}
		if err := p.Signal(step.signal); err != nil && !errors.Is(err, os.ErrProcessDone) {
			return err
		}
		if gone, err := d.awaitEnd(ctx, id, step.timeout); err != nil || gone {
			return err
		}
	}
	return wire.Errorf(wire.CodeUnavailable, "process %d is still running after SIGKILL", id.PID)
}

func (d *Driver) awaitEnd(ctx context.Context, id identity, timeout time.Duration) (gone bool, err error) {
	limit, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		alive, _, err := d.alive(id)
		if err != nil || !alive {
			return !alive, err
		}
		if !retry.Sleep(limit, pollInterval) {
			return false, ctx.Err()
		}
	}
}

// logPrefix matches the prefix of a Redis log line, such as "1234:M 25 Nov 2026
// 10:30:08.123 # ". It is stripped so that the same failure always yields the same reason.
var logPrefix = regexp.MustCompile(`^\d+:[A-Z] \d+ \w+ \d+ [\d:.]+ . `)

// lastLine returns the last line of a log, formatted for an error message.
func lastLine(path string) string {
	b, err := os.ReadFile(path)
	lines := strings.Split(strings.TrimSpace(string(b)), "\n")
	if last := logPrefix.ReplaceAllString(lines[len(lines)-1], ""); err == nil && last != "" {
		return fmt.Sprintf("%q (%s)", last, path)
	}
	return "see " + path
}

func ifEmpty(s, other string) string {
	if s == "" {
		return other
	}
	return s
}
