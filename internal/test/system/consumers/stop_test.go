package consumers

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"mime/multipart"
	"net"
	"net/http"
	"os/exec"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestConsumerStopsWithoutLosingFrames(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, 1)
	for name, test := range map[string]func(*testing.T, *camera){
		"canceled": canceledContextCostsNoFrame, "sigterm": sigtermCostsNoFrame, "closed": closeAfterAnErrorCounts, "outage": shortOutageCostsNoFrame,
		"idle": endedLoopFreesItsSources, "viewer": slowViewerGetsNewFrames,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, fx.camera(t, name))
		})
	}
}

func canceledContextCostsNoFrame(t *testing.T, cam *camera) {
	cam.write(1, 2)
	for _, mode := range []string{"break", "continue", "nack", "manual"} {
		for range 3 {
			ctx, cancel := context.WithCancel(t.Context())
			consumer := cam.consume(ctx, cam.db.Client(), mode == "manual")
			for f, err := range consumer.All() {
				if errors.Is(err, context.Canceled) {
					break
				}
				if must(t, err); string(f.Data) != "1" {
					t.Fatalf("%s: got frame %s", mode, f.Data)
				}
				if cancel(); mode == "nack" {
					must(t, f.Nack(ctx))
				} else if mode == "break" {
					break
				}
			}
			cancel()
			consumer.Close()
			cam.awaitNoConsumer()
		}
	}
	if f := cam.next(cam.consume(t.Context(), cam.db.Client(), false), 1); f.Deliveries != 13 {
		t.Errorf("it is delivery %d", f.Deliveries)
	}
}

func sigtermCostsNoFrame(t *testing.T, cam *camera) {
	cam.write(1, 2)
	command := func(args ...string) *exec.Cmd {
		return cam.agents[0].Command(t.Context(), agenttest.Binary(), append([]string{"consume", cam.name, "--group", cam.name, "--keep-last", "100000"}, args...)...)
	}
	for range 3 {
		cmd := command("--exec", "cat; echo; exec sleep 600")
		out, err := cmd.StdoutPipe()
		must(t, err)
		must(t, cmd.Start())
		line, err := bufio.NewReader(out).ReadString('\n')
		cmd.Process.Signal(syscall.SIGTERM)
		if cmd.Wait(); line != "1\n" {
			t.Fatalf("the command got %q, %v", line, err)
		}
		if out, err := command("--exec", "/no/such/program").CombinedOutput(); !strings.Contains(string(out), "cannot run") {
			t.Fatalf("a missing program: %s, %v", out, err)
		}
	}
	if out, err := command("--count", "1").Output(); string(out) != "1" || err != nil {
		t.Errorf("got frame %q, %v", out, err)
	}
}

// A frame that makes its program fail must not block the source for good.
func closeAfterAnErrorCounts(t *testing.T, cam *camera) {
	cam.write(1, 2)
	for _, cause := range []error{nil, io.ErrUnexpectedEOF, nil} {
		ctx, cancel := context.WithCancelCause(t.Context())
		consumer := cam.consume(ctx, cam.db.Client(), false)
		if cam.next(consumer, 1); cause != nil {
			cancel(cause) // as errgroup does
		}
		consumer.Close()
		cancel(nil)
	}
	if f := cam.next(cam.consume(t.Context(), cam.db.Client(), false), 2); f.Dropped != 1 {
		t.Errorf("the failed frame is not reported: %+v", f.ConsumedFrame)
	}
	testkit.Until(t, "a finding", func() error {
		list, err := cam.db.Client().Findings(t.Context())
		for _, f := range list {
			if strings.Contains(f.What, "group closed has skipped frames") && strings.Contains(f.What, "1 failed") {
				return nil
			}
		}
		return fmt.Errorf("%+v, %v", list, err)
	})
}

func shortOutageCostsNoFrame(t *testing.T, cam *camera) {
	cam.write(1, 2, 3)
	consumer := cam.consume(t.Context(), cam.db.Client(), false)
	f := cam.next(consumer, 1)
	if err := f.NackAfter(t.Context(), time.Hour); !errors.Is(err, wire.ErrInvalidArgument) {
		t.Errorf("too long a delay: got %v", err)
	}
	for back := time.Now().Add(2 * time.Second); time.Now().Before(back); f = cam.next(consumer, 1) {
		must(t, f.Nack(t.Context()))
	}
	cam.next(consumer, 2)
}

func endedLoopFreesItsSources(t *testing.T, cam *camera) {
	cam.write(1)
	for _, err := range cam.consume(t.Context(), cam.db.Client(), false).All() {
		must(t, err)
		break
	}
	cam.next(cam.consume(t.Context(), cam.db.Client(), false), 1)
}

// The viewer falls behind by many frames, and the agent's socket could hold them all. While they are
// written, it reads only often enough to stay connected, which on most machines is never.
func slowViewerGetsNewFrames(t *testing.T, cam *camera) {
	const size, backlog, last = 32 << 10, 16, 255

	data := make([]byte, size)
	must(t, cam.put(0, data, frames.PutOptions{}))
	parts := cam.view(size / 8)

	var read atomic.Int64
	var late []byte // the frames that it has read after the writer has finished
	writing, finish := context.WithCancel(t.Context())
	defer finish()

	var viewer errgroup.Group
	viewer.Go(func() error {
		for {
			retry.Sleep(writing, viewerPace)
			isLate := writing.Err() != nil
			number, err := readNumber(parts)
			if err != nil {
				return err
			}

			read.Add(1)
			if isLate {
				late = append(late, number)
			}
			if number == last {
				return nil
			}
		}
	})

	n := 1
	for ; n < backlog+int(read.Load()); n++ {
		data[0] = byte(n % last)
		must(t, cam.put(n, data, frames.PutOptions{}))
		cam.await(cam.db.Client(), "the viewer is connected", func(g wire.Group) bool { return g.Name.Anonymous() }) // gives the agent time to send
	}
	data[0] = last
	must(t, cam.put(n, data, frames.PutOptions{}))
	finish()

	must(t, viewer.Wait())
	if len(late) > 3 {
		t.Errorf("got the frames %v after the last one was written, want at most 3", late)
	}
}

// viewerPace is well within the 10 s after which an agent disconnects a viewer that does not read.
const viewerPace = 3 * time.Second

// view watches the camera over plain HTTP, from its newest frame on, with a receive buffer of that size.
func (c *camera) view(buffer int) *multipart.Reader {
	status, err := c.db.Client().Status(c.t.Context())
	must(c.t, err)

	dialer := net.Dialer{Control: func(_, _ string, raw syscall.RawConn) error {
		return raw.Control(func(fd uintptr) { syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, buffer) })
	}}
	viewer := http.Client{Transport: &http.Transport{DialContext: dialer.DialContext, DisableKeepAlives: true}}
	res, err := viewer.Get("http://" + status.Members[0].Address + wire.ConsumePath + "?last=1&source=" + c.name)
	must(c.t, err)
	c.t.Cleanup(func() { res.Body.Close() })

	return multipart.NewReader(res.Body, "framedb")
}

// readNumber reads a whole frame, and returns its first byte.
func readNumber(parts *multipart.Reader) (byte, error) {
	part, err := parts.NextRawPart()
	if err != nil {
		return 0, err
	}

	data, err := io.ReadAll(part)
	if err != nil {
		return 0, err
	}
	return data[0], nil
}
