package localconn

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/caller"
	"github.com/framedb/framedb/internal/test/testkit"
)

// fakeAgent upgrades connections, and leaves its ends to the test.
type fakeAgent struct {
	*Pool
	agent    Agent
	ends     chan *Conn
	requests chan *http.Request
	isOld    atomic.Bool
	// silent ends when the guard gives up on the agent.
	silent context.Context
	giveUp func()
}

func newFakeAgent(t *testing.T) *fakeAgent {
	dir, err := os.MkdirTemp("", "f") // socket paths must be short
	noError(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })

	a := &fakeAgent{agent: Agent{Socket: filepath.Join(dir, "sock")}, ends: make(chan *Conn, 100), requests: make(chan *http.Request, 100)}
	a.silent, a.giveUp = context.WithCancel(t.Context())
	a.Pool = &Pool{Patience: testkit.PollTimeout, Agent: func(context.Context) (Agent, Guard) {
		return a.agent, func(context.Context) (context.Context, func()) { return a.silent, func() {} }
	}}
	t.Cleanup(a.CloseIdle)

	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: a.agent.Socket})
	noError(t, err)
	t.Cleanup(func() { listener.Close() })
	go a.serve(t.Context(), listener)
	return a
}

func (a *fakeAgent) serve(ctx context.Context, listener *net.UnixListener) {
	for {
		socket, err := listener.AcceptUnix()
		if err != nil {
			return
		}
		context.AfterFunc(ctx, func() { socket.Close() })

		req, _ := http.ReadRequest(bufio.NewReader(socket))
		a.requests <- req
		if a.isOld.Load() {
			io.WriteString(socket, "HTTP/1.1 404 Not Found\r\nContent-Length: 2\r\n\r\n{}")
			continue
		}

		io.WriteString(socket, "HTTP/1.1 101 Switching Protocols\r\nUpgrade: "+Protocol+"\r\n\r\n")
		a.ends <- Accept(socket)
	}
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestMessagesKeepTheirBytesAndDescriptors(t *testing.T) {
	a := newFakeAgent(t)
	call := a.Begin(t.Context(), "corpus")
	defer call.Fail(nil)
	agent := <-a.ends

	// The sizes lie around those of both buffers.
	random := rand.New(rand.NewPCG(1, 2))
	messages := make([]Message, 500)
	for i := range messages {
		size := int64(random.IntN(1 << random.IntN(18)))
		messages[i] = Message{Kind: Bytes, Key: objects.Key(fmt.Sprint(i)), Extra: testkit.Noise("extra", random.IntN(1<<random.IntN(17))), Size: size}
		if random.IntN(3) == 0 {
			messages[i].Kind = File
		}
	}

	dir := t.TempDir()
	sent := make(chan error, 1)
	go func() {
		var err error
		for _, m := range messages {
			if m.Kind == File {
				m.File, _ = os.Create(filepath.Join(dir, string(m.Key)))
				m.File.WriteString(string(m.Key))
			}
			err = errors.Join(err, agent.Send(m, testkit.Noise(string(m.Key), m.Size)))
			m.File.Close()
		}
		sent <- errors.Join(err, agent.Flush())
	}()

	for _, want := range messages {
		got, err := call.Receive()
		noError(t, err)
		data := make([]byte, got.Size)
		_, err = io.ReadFull(call, data)
		noError(t, err)

		if got.Kind != want.Kind || got.Key != want.Key || !bytes.Equal(got.Extra, want.Extra) || !bytes.Equal(data, testkit.Noise(string(want.Key), want.Size)) {
			t.Fatalf("got the message %s of the kind %d, want %s with its bytes", got.Key, got.Kind, want.Key)
		}
		if got.Kind == File {
			name, _ := io.ReadAll(io.NewSectionReader(got.File, 0, 10))
			got.File.Close()
			if string(name) != string(want.Key) {
				t.Fatalf("got the file of %s, want that of %s", name, want.Key)
			}
		}
	}
	noError(t, <-sent)
}

func TestFileWithoutItsDescriptorIsMalformed(t *testing.T) {
	a := newFakeAgent(t)
	call := a.Begin(t.Context(), "corpus")
	defer call.Fail(nil)

	agent := <-a.ends
	noError(t, errors.Join(agent.Send(Message{Kind: File}, nil), agent.Flush()))
	if _, err := call.Receive(); err != ErrMalformed {
		t.Errorf("got %v, want %v", err, ErrMalformed)
	}
}

func TestPutKnowsWhenItWasNotStored(t *testing.T) {
	const size = 20 << 10
	begin := func(agent *Conn) { agent.Receive() }
	readAll := func(agent *Conn) {
		begin(agent)
		io.CopyN(io.Discard, agent, size)
	}

	for name, c := range map[string]struct {
		play           func(a *fakeAgent, agent *Conn)
		wantNotApplied bool
	}{
		"the agent ends at once":        {func(_ *fakeAgent, agent *Conn) { agent.socket.Close() }, true},
		"the agent ends before the end": {func(_ *fakeAgent, agent *Conn) { begin(agent); agent.socket.Close() }, true},
		"the agent ends after the end":  {func(_ *fakeAgent, agent *Conn) { readAll(agent); agent.socket.Close() }, false},
		"the agent stops before it":     {func(a *fakeAgent, agent *Conn) { begin(agent); a.giveUp() }, true},
		"the agent stops after it":      {func(a *fakeAgent, agent *Conn) { readAll(agent); a.giveUp() }, false},
		"the agent refuses": {func(_ *fakeAgent, agent *Conn) {
			readAll(agent)
			agent.Send(Message{Kind: UseHTTP}, nil)
			agent.Flush()
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			a := newFakeAgent(t)
			call := a.Begin(t.Context(), "corpus")
			go c.play(a, <-a.ends)

			_, err := call.Change(Message{Kind: Put, Key: "a", Size: size}, make([]byte, size))
			if err == nil || errors.Is(err, ErrNotApplied) != c.wantNotApplied {
				t.Errorf("got %v, want an error that is ErrNotApplied: %v", err, c.wantNotApplied)
			}
		})
	}
}

// The agent could otherwise read the last byte after the check, and commit before the connection is closed.
func TestAbandonHangsUpBeforeItReportsUnreadBytes(t *testing.T) {
	a := newFakeAgent(t)
	call := a.Begin(t.Context(), "corpus")
	defer call.Fail(nil)
	agent := <-a.ends

	noError(t, call.Request(Message{Kind: Put, Key: "a", Size: 1}, []byte("b")))
	if isUnread, hungUp := call.abandon(), hasHungUp(agent.socket); !isUnread || !hungUp {
		t.Errorf("got unread bytes: %v, and a hangup: %v; want both", isUnread, hungUp)
	}
}

func TestPoolKeepsNoConnectionWithAnUnreadReply(t *testing.T) {
	a := newFakeAgent(t)
	call := a.Begin(t.Context(), "corpus")

	agent, reply := <-a.ends, Message{Kind: UseHTTP}
	noError(t, errors.Join(agent.Send(reply, nil), agent.Send(reply, nil), agent.Flush()))
	_, err := call.Receive()
	noError(t, err)

	call.Finish()
	if len(a.idle) != 0 {
		t.Error("the pool has kept the connection")
	}
}

func TestReadFileReturnsTheBytesOrAnError(t *testing.T) {
	want := testkit.Noise("a", 2*maxDiskRead+5)
	path := filepath.Join(t.TempDir(), "a")
	noError(t, os.WriteFile(path, want, 0o600))
	cached, err := os.Open(path)
	noError(t, err)
	defer cached.Close()

	p := &Pool{Patience: testkit.PollTimeout}
	for name, file := range map[string]io.ReaderAt{"from the page cache": cached, "from the disk": bytes.NewReader(want)} {
		got := make([]byte, len(want)-1)
		if err := p.ReadFile(t.Context(), "corpus", file, got, 1); err != nil || !bytes.Equal(got, want[1:]) {
			t.Errorf("%s: got %v, want the bytes after the first", name, err)
		}
		if err := p.ReadFile(t.Context(), "corpus", file, got, 2); err != io.EOF {
			t.Errorf("%s: got %v past the end, want %v", name, err, io.EOF)
		}
	}
}

func TestPoolPausesWhileADiskHangs(t *testing.T) {
	disk := make(hangingFile)
	defer close(disk)

	p := &Pool{Patience: time.Nanosecond}
	err := p.ReadFile(t.Context(), "corpus", disk, make([]byte, 1), 0)
	if _, isPaused := p.paused["corpus"]; err != ErrAbandoned || !isPaused {
		t.Errorf("got %v and a pause: %v, want %v and a pause", err, isPaused, ErrAbandoned)
	}
}

// hangingFile ends its reads when it is closed.
type hangingFile chan struct{}

func (f hangingFile) ReadAt([]byte, int64) (int, error) {
	<-f
	return 0, io.EOF
}

func TestPoolReusesAConnectionForItsOwnTarget(t *testing.T) {
	a := newFakeAgent(t)
	use := func(id wire.FrameDBID, wantUpgrades int) {
		t.Helper()
		a.Begin(t.Context(), id).Finish()
		if got := len(a.requests); got != wantUpgrades {
			t.Fatalf("%s: got %d upgrades, want %d", id, got, wantUpgrades)
		}
	}

	use("corpus", 1)
	use("other", 2)
	use("corpus", 2)

	a.agent.MinIndex, a.agent.Deployment = 7, "ours"
	use("corpus", 3)
	<-a.requests
	<-a.requests
	if h := (<-a.requests).Header; h.Get(wire.HeaderMinIndex) != "7" || h.Get(wire.HeaderDeployment) != "ours" {
		t.Errorf("got the headers %v, want the index and the deployment", h)
	}

	if call := a.Begin(caller.With(t.Context(), "program"), "corpus"); call != nil {
		t.Error("got a connection for a call with its own caller, want HTTP")
	}
}

func TestPoolKeepsFewConnectionsAndNoneForLong(t *testing.T) {
	a := newFakeAgent(t)
	for i := range maxIdle + 1 {
		a.Begin(t.Context(), wire.FrameDBID(fmt.Sprint("bucket-", i))).Finish()
	}
	wantEnd := func() {
		t.Helper()
		if _, err := (<-a.ends).Receive(); !errors.Is(err, io.EOF) {
			t.Errorf("got %v on the oldest connection, want its end", err)
		}
	}
	wantEnd()

	a.idle[0].idleSince = time.Now().Add(-idleTimeout)
	a.expire()
	wantEnd()
	if len(a.idle) != maxIdle-1 || a.expiry == nil {
		t.Errorf("got %d idle connections and the timer %v, want %d and a timer", len(a.idle), a.expiry, maxIdle-1)
	}
}

func TestPoolPausesAfterARefusalOrATimeout(t *testing.T) {
	a := newFakeAgent(t)
	a.isOld.Store(true)
	for range 2 {
		if a.Begin(t.Context(), "old") != nil || len(a.requests) != 1 {
			t.Errorf("got %d upgrades, want one that fails", len(a.requests))
		}
	}

	a.isOld.Store(false)
	a.paused["old"] = time.Now()
	call := a.Begin(t.Context(), "old")
	if call == nil {
		t.Fatal("got no connection after the pause")
	}

	a.Patience = time.Nanosecond
	call.Renew()
	_, err := call.Receive()
	call.Fail(err)

	a.Patience = testkit.PollTimeout
	if a.Begin(t.Context(), "old") != nil {
		t.Errorf("got a connection after %v, want HTTP", err)
	}
}

func TestCallEndsWithItsContext(t *testing.T) {
	a := newFakeAgent(t)
	ctx, cancel := context.WithCancel(t.Context())
	call := a.Begin(ctx, "corpus")

	cancel()
	if _, err := call.Receive(); !errors.Is(err, io.EOF) {
		t.Errorf("got %v, want the end of the connection", err)
	}

	call.Finish()
	if len(a.idle) != 0 {
		t.Error("the pool has kept the connection")
	}
}
