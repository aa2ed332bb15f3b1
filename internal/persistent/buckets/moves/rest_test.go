package moves

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
	"github.com/framedb/framedb/raftstore/state"
)

// dialFailingPauses connects to an old node that has no files, and fails during each pause.
func (m *moving) dialFailingPauses(context.Context, string) (net.Conn, error) {
	answer := "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 2\r\n\r\n[]"
	if m.row().Move.IsPaused() {
		answer = "HTTP/1.1 503 Service Unavailable\r\nConnection: close\r\nContent-Length: 0\r\n\r\n"
	}

	client, server := net.Pipe()
	go func() {
		defer server.Close()
		if _, err := http.ReadRequest(bufio.NewReader(server)); err == nil {
			io.WriteString(server, answer)
		}
	}()
	return client, nil
}

func (m *moving) awaitStage(stage wire.MoveStage) *wire.BucketMove {
	for {
		view := m.raft.View()
		if row, _ := view.Persistent("corpus"); row.Move.Stage == stage {
			return row.Move
		}
		m.must(view.Changed(m.Context()))
	}
}

func TestMoveBacksOffAfterFailedPausesAndKeepsTheReason(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &moving{T: t, raft: storetest.New()}
		m.raft.Must(t, state.RegisterNode{Node: wire.Node{Name: "n1", Address: "n1:5000"}})
		m.begin()

		ready := m.row().Status
		ready.Phase = wire.PhaseReady
		m.raft.Must(t, state.ReportStorage{ID: "corpus", Status: ready})

		to := m.newService("n2", m.dialFailingPauses)

		var mover sync.WaitGroup
		defer mover.Wait()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		mover.Go(func() { to.Run(ctx) })

		var rest time.Duration // by the clock of the bubble
		m.awaitStage(wire.MovePausing)
		for failures := 1; failures <= 10; failures++ {
			m.advance(wire.MovePaused)
			reason, failedAt := m.awaitStage(wire.MoveCopying).Reason, time.Now()

			if next := m.awaitStage(wire.MovePausing); !strings.Contains(reason, "503") || next.Reason != reason {
				t.Errorf("got the reason %q, and %q in the next pause, want the old node's answer in both", reason, next.Reason)
			}

			rest = time.Since(failedAt)
			if rest < firstRest/2 || rest > longestRest*3/2 {
				t.Errorf("got a rest of %v after %d failures, want about %v to %v", rest, failures, firstRest, longestRest)
			}
		}

		if rest < longestRest/2 {
			t.Errorf("got a last rest of %v, want about %v", rest, longestRest)
		}
	})
}
