package httpapi_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// zeros is a backend that discards writes and reads zeros.
type zeros struct {
	objects.Backend
	stored chan int64
}

func (z zeros) Put(_ context.Context, key objects.Key, src *objects.Source, _ objects.PutOptions) (objects.Info, error) {
	n, err := io.Copy(io.Discard, src)
	if err != nil {
		return objects.Info{}, err
	}
	z.stored <- n
	return objects.Info{Key: key, Size: n, Sum: src.Sum()}, nil
}

func (z zeros) Open(_ context.Context, key objects.Key, _ objects.GetOptions) (objects.Object, error) {
	if key == "one" {
		return &zeroObject{size: 1, left: 1, sum: objects.SumOf(zeroBytes[:1])}, nil
	}
	return &zeroObject{size: zeroSize, left: zeroSize}, nil
}

const zeroSize = 1 << 30

var zeroBytes [1 << 20]byte

type zeroObject struct {
	objects.Object
	size, left int64
	sum        objects.Sum
}

func (o *zeroObject) Info() objects.Info { return objects.Info{Key: "zeros", Size: o.size, Sum: o.sum} }
func (o *zeroObject) Checked() bool      { return true }
func (o *zeroObject) Section(_, n int64) { o.left = n }
func (o *zeroObject) Close() error       { return nil }
func (o *zeroObject) Next(context.Context) ([]byte, error) {
	if o.left == 0 {
		return nil, io.EOF
	}
	n := min(o.left, 1<<20)
	o.left -= n
	return zeroBytes[:n], nil
}

func withZeros(t *testing.T, f func(t *testing.T, a *api, dial func() net.Conn, z zeros)) {
	synctest.Test(t, func(t *testing.T) {
		z := zeros{stored: make(chan int64, 1)}
		opened := &stores{by: map[wire.FrameDBID]*objects.Store{"zeros": objects.New(z)}}
		a := newAPI(t, func(cfg *httpapiConfig) { cfg.Objects = opened })
		l := newPipes()
		a.serve(l)
		f(t, a, l.dial, z)
	})
}

const zerosPath = "/v1/framedbs/zeros/objects/zeros HTTP/1.1\r\nHost: a\r\n"

// A stalled upload ends after a minute and frees its memory, however much it has sent. An
// upload at 64 KiB/s can run for hours.
func TestStalledUploadsTimeOut(t *testing.T) {
	for _, q := range []struct {
		name  string
		fast  int64 // bytes at once
		every time.Duration
		piece int
		ends  time.Duration // 0: never
	}{
		{"stands still", 1, 0, 0, 60 * time.Second},
		{"stands still after much", 100 << 20, 0, 0, 60 * time.Second},
		{"a byte every ten seconds", 0, 10 * time.Second, 1, 60 * time.Second},
		{"half as fast as it should", 0, time.Second, 32 << 10, 2 * time.Minute},
		{"as fast as it should", 0, time.Second, 64 << 10, 0},
		{"in bursts", 0, 50 * time.Second, 4 << 20, 0},
	} {
		t.Run(q.name, func(t *testing.T) {
			withZeros(t, func(t *testing.T, a *api, dial func() net.Conn, z zeros) {
				c := dial()
				defer c.Close()
				answer := make(chan string, 1)
				go func() {
					b, _ := io.ReadAll(c)
					answer <- string(b)
				}()
				const whole = 128 << 20
				send(t, c, fmt.Sprintf("PUT %sContent-Length: %d\r\nConnection: close\r\n\r\n", zerosPath, int64(whole)))
				start := time.Now()
				sent, _ := c.Write(make([]byte, q.fast))
				for q.piece > 0 && sent < whole {
					time.Sleep(q.every) // of the bubble's clock
					n, err := c.Write(make([]byte, min(q.piece, whole-sent)))
					if sent += n; err != nil {
						break
					}
				}
				text := <-answer
				elapsed := time.Since(start)
				if q.ends == 0 {
					if n := <-z.stored; n != whole || !strings.HasPrefix(text, "HTTP/1.1 20") || elapsed < 20*time.Minute {
						t.Errorf("%d bytes stored after %v: %.80q", n, elapsed, text)
					}
				} else if elapsed < q.ends-11*time.Second || elapsed > q.ends+11*time.Second || !strings.Contains(text, "stalled") {
					t.Errorf("cut off after %v, want %v: %.80q", elapsed, q.ends, text)
				}
				synctest.Wait()
				if n := a.server.TransferMemory(); n != 0 {
					t.Errorf("%d bytes are held", n)
				}
			})
		})
	}
}

// The same for readers.
func TestStalledDownloadsTimeOut(t *testing.T) {
	for _, q := range []struct {
		name  string
		fast  int64
		every time.Duration
		piece int64
		ends  time.Duration
	}{
		{"stands still", 1, 0, 0, 61 * time.Second},
		{"stands still after much", 100 << 20, 0, 0, 61 * time.Second},
		{"as fast as it should", 0, 16 * time.Second, 1 << 20, 0},
	} {
		t.Run(q.name, func(t *testing.T) {
			withZeros(t, func(t *testing.T, a *api, dial func() net.Conn, _ zeros) {
				c := dial()
				defer c.Close()
				send(t, c, "GET "+zerosPath+"Connection: close\r\n\r\n")
				r := bufio.NewReader(c)
				res, err := http.ReadResponse(r, nil)
				if err != nil {
					t.Fatal(err)
				}
				start := time.Now()
				taken, _ := io.CopyN(io.Discard, res.Body, q.fast)
				if q.piece == 0 {
					time.Sleep(q.ends) // of the bubble's clock
				}
				for q.piece > 0 && taken < zeroSize {
					time.Sleep(q.every)
					n, err := io.CopyN(io.Discard, res.Body, q.piece)
					if taken += n; err != nil {
						break
					}
				}
				synctest.Wait()
				if n := a.server.TransferMemory(); n != 0 {
					t.Errorf("%d bytes are held after %v", n, time.Since(start))
				}
				rest, err := io.Copy(io.Discard, res.Body)
				if whole := taken+rest == zeroSize && err == nil; whole != (q.ends == 0) {
					t.Errorf("%d bytes after %v, %v", taken+rest, time.Since(start), err)
				}
			})
		})
	}
}

// takeTransferMemory starts uploads of unknown length until no other finds memory. release ends them.
func takeTransferMemory(t *testing.T, dial func() net.Conn) (release func()) {
	t.Helper()
	var conns []net.Conn
	for range 14 {
		c := dial()
		conns = append(conns, c)
		send(t, c, "PUT "+zerosPath+"Transfer-Encoding: chunked\r\n\r\n1\r\nx\r\n")
	}
	synctest.Wait()
	return func() {
		for _, c := range conns {
			c.Close()
		}
	}
}

// Memory limits the large transfers; further ones are told to retry. Small ones go on.
func TestTransfersAreBounded(t *testing.T) {
	withZeros(t, func(t *testing.T, a *api, dial func() net.Conn, z zeros) {
		release := takeTransferMemory(t, dial)
		r := a.do("PUT", "/v1/framedbs/zeros/objects/zeros", string(make([]byte, 20<<20)))
		r.want(t, 429).refused(t, wire.CodeOverloaded, "")
		if r.header.Get("Retry-After") == "" {
			t.Errorf("header %v", r.header)
		}

		a.get("/v1/framedbs/zeros/objects/one").want(t, 200)
		a.do("PUT", "/v1/framedbs/zeros/objects/zeros", "x").want(t, 201)
		<-z.stored

		// The Go client announces its length in this way.
		small := dial()
		defer small.Close()
		send(t, small, "PUT "+zerosPath+wire.HeaderSize+": 1\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nx\r\n0\r\n\r\n")
		if status, err := bufio.NewReader(small).ReadString('\n'); !strings.Contains(status, "201") {
			t.Fatalf("got %q, %v, want 201", status, err)
		}
		<-z.stored

		release()
		synctest.Wait()
		if n := a.server.TransferMemory(); n != 0 {
			t.Errorf("%d bytes are held for those who have gone", n)
		}
		a.do("PUT", "/v1/framedbs/zeros/objects/zeros", "x").want(t, 201)
	})
}

// The announced size decides how much memory an upload reserves, so it must hold.
func TestUploadWithAFalseSizeIsRefused(t *testing.T) {
	for _, size := range []string{"0", "2", "4", "-1", "many"} {
		t.Run(size, func(t *testing.T) {
			withZeros(t, func(t *testing.T, _ *api, dial func() net.Conn, z zeros) {
				c := dial()
				defer c.Close()

				send(t, c, "PUT "+zerosPath+wire.HeaderSize+": "+size+"\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n0\r\n\r\n")
				status, err := bufio.NewReader(c).ReadString('\n')
				if !strings.Contains(status, "400") || len(z.stored) > 0 {
					t.Errorf("got %q, %v and %d objects, want 400 and none", status, err, len(z.stored))
				}
			})
		})
	}
}

func TestRefusedUploadThatStallsLosesItsConnection(t *testing.T) {
	withZeros(t, func(t *testing.T, a *api, dial func() net.Conn, _ zeros) {
		defer a.server.TakeTransferMemory()()
		c := dial()
		defer c.Close()

		c.SetReadDeadline(time.Now().Add(time.Hour))
		send(t, c, "PUT "+zerosPath+"Content-Length: 100000000\r\n\r\nx")
		answer := bufio.NewReader(c)
		if status, err := answer.ReadString('\n'); !strings.Contains(status, "429") {
			t.Fatalf("got %q, %v, want 429", status, err)
		}

		refused := time.Now() // of the bubble's clock
		io.Copy(io.Discard, answer)
		if took := time.Since(refused); took > 11*time.Second {
			t.Errorf("got the end after %v, want it after 10 s", took)
		}
	})
}

// An upload without a length, and a copy, must reckon with a large object.
func TestUploadsAndCopiesQueueForMemory(t *testing.T) {
	for name, rest := range map[string]string{
		"upload": "Transfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
		"copy":   wire.HeaderCopySource + ": zeros/one\r\nContent-Length: 0\r\n\r\n",
	} {
		t.Run(name, func(t *testing.T) {
			withZeros(t, func(t *testing.T, _ *api, dial func() net.Conn, _ zeros) {
				release := takeTransferMemory(t, dial)
				late := dial()
				defer late.Close()
				send(t, late, "PUT "+zerosPath+rest)
				synctest.Wait()
				release()
				if status, err := bufio.NewReader(late).ReadString('\n'); !strings.Contains(status, "201") {
					t.Errorf("got %q, %v, want 201", status, err)
				}
			})
		})
	}
}

// A download reserves only what it buffers. Without memory it waits, and is refused only
// after a while.
func TestDownloadsQueueForMemory(t *testing.T) {
	withZeros(t, func(t *testing.T, a *api, dial func() net.Conn, _ zeros) {
		statuses := make(chan string, 1)
		get := func(header string) net.Conn {
			c := dial()
			t.Cleanup(func() { c.Close() })
			send(t, c, "GET "+zerosPath+header+"\r\n")
			go func() {
				status := make([]byte, len("HTTP/1.1 200"))
				io.ReadFull(c, status) // and then stall
				statuses <- string(status[9:])
			}()
			return c
		}
		expect := func(desc, want string) {
			t.Helper()
			if got := <-statuses; got != want {
				t.Fatalf("%s: status %s, want %s", desc, got, want)
			}
		}
		get("Range: bytes=0-4095\r\n")
		if expect("a small range", "206"); a.server.TransferMemory() > 2<<20 {
			t.Errorf("a small range holds %d bytes", a.server.TransferMemory())
		}
		var slow net.Conn
		for i := 0; i < 256 || a.server.TransferMemory() <= 384<<20-3*640<<10; i++ {
			if i == 256 {
				a.do("PUT", "/v1/framedbs/zeros/objects/zeros", strings.Repeat("x", 8<<20)).want(t, 201)
			}
			slow = get("")
			expect(fmt.Sprint("slow reader ", i), "200")
		}
		get("")
		synctest.Wait()
		slow.Close()
		expect("a download that waits for another's memory", "200")
		get("")
		expect("a download that waits in vain", "429")
	})
}
