package clusters

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// traffic is the record of a writer and a reader. It is safe for concurrent use.
type traffic struct {
	t             *testing.T
	mu            sync.Mutex
	writes, takes events
	pending       map[uint64]int // acknowledgements less deliveries
}

// events counts events and keeps the longest pause between two of them.
type events struct {
	count int
	last  time.Time
	pause time.Duration
}

func (e *events) add() {
	if e.count++; e.count > 1 {
		e.pause = max(e.pause, time.Since(e.last).Round(time.Millisecond))
	}
	e.last = time.Now()
}

func newTraffic(t *testing.T) *traffic { return &traffic{t: t, pending: map[uint64]int{}} }

// wrote records an acknowledged frame. Only a frame that the cluster has ends a pause.
func (tr *traffic) wrote(n uint64, inCluster bool) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	if tr.pending[n]++; inCluster {
		tr.writes.add()
	}
}

func (tr *traffic) took(n uint64) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.pending[n]--
	tr.takes.add()
}

// missing returns the acknowledged frames that the reader has not had.
func (tr *traffic) missing() (numbers []uint64) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	for n, open := range tr.pending {
		if open > 0 {
			numbers = append(numbers, n)
		}
	}
	return numbers
}

func (tr *traffic) pauses() (write, take time.Duration) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	return tr.writes.pause, tr.takes.pause
}

func (tr *traffic) forgetPauses() {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.writes.pause, tr.takes.pause = 0, 0
}

func (tr *traffic) awaitWrites(when string) { tr.t.Helper(); tr.awaitMore(&tr.writes, "writes "+when) }
func (tr *traffic) awaitTakes(when string) {
	tr.t.Helper()
	tr.awaitMore(&tr.takes, "deliveries "+when)
}

// awaitMore waits for 20 further events.
func (tr *traffic) awaitMore(e *events, desc string) {
	tr.t.Helper()
	count := func() int {
		tr.mu.Lock()
		defer tr.mu.Unlock()
		return e.count
	}
	before := count()
	testkit.Eventually(tr.t, func() error {
		if n := count() - before; n < 20 {
			return fmt.Errorf("only %d %s", n, desc)
		}
		return nil
	})
}

func (tr *traffic) awaitDeliveries() {
	tr.t.Helper()
	testkit.Eventually(tr.t, func() error {
		if missing := tr.missing(); len(missing) > 0 {
			return fmt.Errorf("these acknowledged frames are not delivered: %v", missing)
		}
		return nil
	})
}

// program is an application on one of the lab's servers. It writes 50 frames a second until its
// input ends. It prints "wrote N" for each acknowledgement, and "took N" for each frame that it
// has read with the right bytes. Any other line fails the test.
type program struct {
	*traffic
	input io.Closer
	ended chan struct{}
	kill  func()
}

func runProgram(l *agenttest.Lab, i int, env []string, command ...string) *program {
	l.T.Helper()
	line := append(l.On(i), command...)
	cmd := exec.Command(line[0], line[1:]...)
	log := &agenttest.Log{}
	cmd.Env, cmd.Stderr = append(os.Environ(), env...), log
	input, errIn := cmd.StdinPipe()
	output, errOut := cmd.StdoutPipe()
	if err := errors.Join(errIn, errOut, cmd.Start()); err != nil {
		l.T.Fatal(err)
	}
	p := &program{traffic: newTraffic(l.T), input: input, ended: make(chan struct{})}
	go func() {
		defer close(p.ended)
		for lines := bufio.NewScanner(output); lines.Scan(); {
			var n uint64
			if _, err := fmt.Sscanf(lines.Text(), "wrote %d", &n); err == nil {
				p.wrote(n, true)
			} else if _, err := fmt.Sscanf(lines.Text(), "took %d", &n); err == nil {
				p.took(n)
			} else {
				l.T.Errorf("%v: %s", command, lines.Text())
			}
		}
	}()
	p.kill = sync.OnceFunc(func() {
		cmd.Process.Kill()
		<-p.ended
		cmd.Wait()
		if l.T.Failed() {
			l.T.Logf("the log of %v:\n%s", command, log)
		}
	})
	l.T.Cleanup(p.kill)
	return p
}

// programEnv makes the test binary run as a program of the kind that it names.
const programEnv = "FRAMEDB_TEST_PROGRAM"

// runGo runs a program that writes a source directly, and waits for that many replicas.
func runGo(l *agenttest.Lab, i int, kind, addr, source string, replicas int) *program {
	l.T.Helper()
	return runProgram(l, i, []string{programEnv + "=" + kind, client.EnvAddr + "=" + addr}, os.Args[0], source, fmt.Sprint(replicas))
}

func programChild(ctx context.Context, kind string) int {
	replicas, _ := strconv.Atoi(os.Args[2])
	kinds := map[string]func(context.Context, string, int) error{
		"consume": writeAndConsume, "read": writeAndRead, "sentinel": writeAndReadWithSentinel, "books": keepBooks,
	}
	if err := kinds[kind](ctx, os.Args[1], replicas); err != nil {
		fmt.Println(err)
		return 1
	}
	return 0
}

// writeFrames calls put with the next number until the input ends, and returns the last one.
func writeFrames(put func(n uint64) error) (n uint64) {
	ended := make(chan struct{})
	go func() { io.Copy(io.Discard, os.Stdin); close(ended) }()
	for tick := time.Tick(20 * time.Millisecond); ; {
		select {
		case <-ended:
			return n
		case <-tick:
		}
		n++
		if err := put(n); err != nil {
			fmt.Fprintln(os.Stderr, time.Now().Format(time.StampMilli), err)
		} else {
			fmt.Println("wrote", n)
		}
	}
}

func reportRead(n uint64, data []byte) {
	if bytes.Equal(data, pictureOf(n)) {
		fmt.Println("took", n)
	} else {
		fmt.Println("wrong bytes in frame", n)
	}
}

func putFrames(ctx context.Context, db *client.FrameDB, source string, replicas int) (last uint64) {
	return writeFrames(func(n uint64) error {
		_, err := db.PutFrame(ctx, wire.NewFrameKey(wire.SourceID(source), 0, 0, n), map[string][]byte{"8x8": pictureOf(n)}, frames.PutOptions{Replicas: replicas})
		return err
	})
}

func writeAndConsume(ctx context.Context, source string, replicas int) error {
	db, err := client.Open(ctx, client.Config{})
	if err != nil {
		return err
	}
	consumer, err := db.Consume(ctx, client.Consume{Sources: []string{source}, Group: wire.GroupName(source), KeepLast: 10_000})
	if err != nil {
		return err
	}
	go putFrames(ctx, db, source, replicas)
	for f, err := range consumer.All() {
		if err != nil {
			return err
		}
		key, _, _ := wire.ParseDataKey(f.Key)
		reportRead(key.Number, f.Data)
	}
	return errors.New("the consumer has ended")
}
