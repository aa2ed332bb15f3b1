// Command bench measures the figures of the benchmarks in docs/reference, and prints them in a table.
//
// A comparison runs FrameDB and a peer, such as go-redis, against the same server, with
// the same keys and transport. After a warm-up, each side gets one time slot in every
// round. Their order alternates, so a machine that changes speed favours neither. The
// ratio is FrameDB's cost divided by the peer's in the same round, so lower is better.
// The table shows the median of the rounds and its 95 % confidence interval. A goal is
// "met" if the median reaches it, and "within noise" if only the interval's lower end does.
//
// Each group starts its own agents and servers in temporary directories. The exit code
// is 1 if a measurement could not run; missed goals do not change it.
//
// DESIGN.md has the method of each measurement.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// group is a set of measurements that -run selects.
type group struct {
	name    string
	measure func(*bench)
}

var groups = []group{
	{"delivery", measureDelivery}, {"waiting", measureWaiting}, {"agent", measureAgent}, {"data", measureData}, {"decr", measureDecrement},
	{"lookup", measureLookup}, {"ingest", measureIngest}, {"consumers", measureConsumers}, {"video", measureVideo}, {"stages", measureStages},
	{"stored", measureStored}, {"objects", measureObjects}, {"local", measureLocal}, {"s3", measureS3}, {"consensus", measureConsensus}, {"failover", measureFailover}, {"tls", measureTLS},
	{"fleet", measureFleet}, {"hops", measureHops}, {"batch", measureBatch}, {"job", measureJob},
	{"links", measureLinks}, {"files", measureFiles}, {"recording", measureRecording}, {"busy", measureBusy}, {"personal", measurePersonal},
	{"distant", measureDistant}, {"replicas", measureReplicas}, {"masters", measureMasters}, {"copies", measureCopies},
	{"folders", measureFolders}, {"folders-remote", measureRemoteFolders}, {"folders-copies", measureCopiedFolders},
	{"keys", measureManyKeys},
}

// bench holds the flags and the results. Like a test, a measurement stops at its first
// error (see check) and registers cleanups for what it starts.
type bench struct {
	ctx                   context.Context
	groups                []group
	binary, match         string
	release               string
	releasePython         string
	bufferPool            string
	tidbServer            string
	minioHost             string
	python, pythonDir     string
	scripts               string
	cells                 []cell
	rounds, starts, kills int
	agents, cameras       int
	objects, pictures     int
	slot, idle            time.Duration
	json, small           bool

	database int    // process ID of the latest startDatabase
	series   uint64 // of the latest objectLoad
	rows     []row
	cleanups []func() error
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	b := &bench{ctx: ctx}
	var err error
	switch os.Getenv(envRole) {
	case "worker":
		err = b.try(runWorker)
	case "transfer":
		err = b.try(runTransfer)
	default:
		if err = b.parseFlags(os.Args[1:]); err == nil {
			err = b.run()
		}
	}
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func (b *bench) parseFlags(args []string) error {
	var names []string
	for _, g := range groups {
		names = append(names, g.name)
	}
	f := flag.NewFlagSet("bench", flag.ExitOnError)
	run := f.String("run", strings.Join(names, ","), "groups to run")
	f.StringVar(&b.match, "match", "", `skip comparisons whose name has none of these texts, such as "6 MiB, TCP|1 KiB, unix"`)
	cells := f.String("cells", "*/*/*/direct,*/*/2/*", `cases of delivery: "goals", or patterns for LANGUAGE/SIZE/GROUPS/WAY such as go/300KiB/*/ingestion`)
	f.StringVar(&b.python, "python", "", "a Python with the packages that check.py names; by default check.py installs one")
	f.StringVar(&b.pythonDir, "python-dir", "client/python", "the Python client")
	f.StringVar(&b.scripts, "scripts", "internal/test/bench/python", "the folder of the Python programs that measure")
	f.StringVar(&b.binary, "agent", "bin/framedb", "the framedb binary")
	f.StringVar(&b.releasePython, "release-python", "", "the folder client/python of a release, with which the group job compares table()")
	f.StringVar(&b.release, "release", "", "the framedb binary of a release, with which the groups delivery, hops, files and masters compare")
	f.StringVar(&b.tidbServer, "tidb-server", "", "the path of a tidb-server that replaces MariaDB in the group objects")
	f.StringVar(&b.minioHost, "minio-host", "127.0.0.1", "this machine's address for the MinIO of the group copies, which refuses loopback in a container")
	f.StringVar(&b.bufferPool, "buffer-pool", "64M", "MariaDB's buffer pool; the default is the process driver's")
	f.IntVar(&b.rounds, "rounds", 15, "rounds of each comparison")
	f.DurationVar(&b.slot, "slot", 120*time.Millisecond, "how long each side runs in a round, 10ms to 10s")
	f.IntVar(&b.starts, "starts", 5, "how often to start the agent")
	f.IntVar(&b.kills, "kills", 20, "how often to kill the leader, or a master")
	f.IntVar(&b.agents, "agents", 3, "agents of the group fleet, 3 to 50")
	f.IntVar(&b.cameras, "cameras", 16, "cameras of the groups recording and busy, 1 to 64")
	f.IntVar(&b.objects, "objects", 0, "objects of a job that the group job compares with one of 100,000, such as 1000000; also the files of a larger tree for the group links, of the larger catch-up of the group copies, and of the bucket of the group keys")
	f.IntVar(&b.pictures, "pictures", manyPictures, "small pictures with which the group job compares with Daft, 1000 to 1000000")
	f.DurationVar(&b.idle, "idle", 10*time.Second, "how long the agent idles before its memory or processor time is read")
	f.BoolVar(&b.small, "small", false, "give the groups job, links, files, folders, keys, s3, copies, distant, local, busy and personal little data, to check that they work; their figures then mean nothing")
	f.BoolVar(&b.json, "json", false, "print JSON instead of a table")
	f.Parse(args)
	for name := range strings.SplitSeq(*run, ",") {
		i := slices.Index(names, name)
		if i < 0 {
			return fmt.Errorf("-run: unknown group %q; choose from %s", name, strings.Join(names, ","))
		}
		b.groups = append(b.groups, groups[i])
	}
	switch {
	case f.NArg() > 0:
		return fmt.Errorf("unexpected argument %q; select groups with -run", f.Arg(0))
	case min(b.rounds, b.starts, b.kills) < 1 || max(b.rounds, b.starts, b.kills) > 100:
		return errors.New("-rounds, -starts and -kills must be 1 to 100")
	case b.agents < 3 || b.agents > 50:
		return errors.New("-agents must be 3 to 50")
	case b.objects != 0 && (b.objects < manyObjects || b.objects > 100*manyObjects):
		return errors.New("-objects must be 100000 to 10000000")
	case b.pictures < 1000 || b.pictures > 1_000_000:
		return errors.New("-pictures must be 1000 to 1000000")
	case b.cameras < 1 || b.cameras > 64:
		return errors.New("-cameras must be 1 to 64")
	case b.slot < 10*time.Millisecond || b.slot > 10*time.Second:
		return errors.New("-slot must be 10ms to 10s")
	}
	var err error
	b.cells, err = selectCells(strings.Split(*cells, ","))
	return err
}

// run measures the selected groups. If one fails, the others still run.
func (b *bench) run() (err error) {
	// The Python programs inherit this, and so import the client that is measured.
	client, err := filepath.Abs(filepath.Join(b.pythonDir, "src"))
	if err != nil {
		return err
	}
	if err := os.Setenv("PYTHONPATH", client); err != nil {
		return err
	}

	machine := describeMachine()
	for _, g := range b.groups {
		fmt.Fprintln(os.Stderr, "bench: running", g.name)
		if failed := b.try(g.measure); failed != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", g.name, failed))
		}
		if b.ctx.Err() != nil {
			break
		}
	}
	return errors.Join(err, b.print(os.Stdout, machine))
}

// failure is the panic value of check.
type failure struct{ err error }

// check aborts the measurement if err is not nil. Only the goroutine that runs try
// may call it.
func check(err error) {
	if err != nil {
		panic(failure{err})
	}
}

// must calls check with err and returns v.
func must[T any](v T, err error) T {
	check(err)
	return v
}

// errOf discards the value of a call.
func errOf[T any](_ T, err error) error { return err }

// try runs measure and then its cleanups, in reverse order.
func (b *bench) try(measure func(*bench)) (err error) {
	outer := b.cleanups
	b.cleanups = nil
	defer func() {
		for _, cleanup := range slices.Backward(b.cleanups) {
			err = errors.Join(err, cleanup())
		}
		b.cleanups = outer
		switch p := recover().(type) {
		case nil:
		case failure:
			err = errors.Join(p.err, err)
		default:
			panic(p)
		}
	}()
	measure(b)
	return nil
}

func (b *bench) cleanup(f func() error) { b.cleanups = append(b.cleanups, f) }

// skips reports whether -match excludes a comparison.
func (b *bench) skips(name string) bool {
	return !slices.ContainsFunc(strings.Split(b.match, "|"), func(text string) bool { return strings.Contains(name, text) })
}
