package storage

import (
	"bytes"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

// clockProxy leads to a database whose clock seems three weeks ahead while isFast is set. A server's
// real clock cannot be set, so the proxy changes the factor in the statements that read it.
type clockProxy struct {
	net.Listener
	isFast atomic.Bool
}

func newClockProxy(t *testing.T, database string) *clockProxy {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	agenttest.Must(t, err)
	t.Cleanup(func() { l.Close() })

	p := &clockProxy{Listener: l}
	go func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			go p.serve(client, database)
		}
	}()
	return p
}

func (p *clockProxy) serve(client net.Conn, database string) {
	defer client.Close()
	server, err := net.Dial("tcp", database)
	if err != nil {
		return
	}
	defer server.Close()
	go io.Copy(client, server)

	buffer := make([]byte, 64<<10)
	for n, err := client.Read(buffer); err == nil; n, err = client.Read(buffer) {
		request := buffer[:n]
		if p.isFast.Load() {
			request = bytes.ReplaceAll(request, []byte("NOW(3)) * 1000"), []byte("NOW(3)) * 1001"))
		}
		server.Write(request)
	}
}

func TestFastClockOfADatabaseIsReportedAndDeletesNothing(t *testing.T) {
	t.Parallel()
	db := newClockProxy(t, mysqltest.Start(t).Address())
	a := agenttest.Start(t)
	a.Framedb("storage create archive --external "+db.Addr().String(), 0)

	store, err := a.Client().Objects(t.Context(), "archive")
	agenttest.Must(t, err)
	_, err = store.Put(t.Context(), "video", strings.NewReader("x"), objects.PutOptions{TTL: 24 * time.Hour})
	agenttest.Must(t, err)

	db.isFast.Store(true)
	a.AwaitStatus(6, "the clock of the database of archive is", "ahead of the agents")

	db.isFast.Store(false)
	a.AwaitStatus(0, "the clock of the database of archive has jumped")
	a.Framedb("object ls archive", 0, "video")
}
