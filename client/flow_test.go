package client_test

import (
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

// slowBytes returns 64 KiB in every quarter of a second of the bubble's clock, for ten seconds.
type slowBytes struct{ sent int }

func (s *slowBytes) Read(p []byte) (int, error) {
	const piece = 64 << 10
	if s.sent == 40*piece {
		return 0, io.EOF
	}
	if s.sent%piece == 0 {
		<-time.After(time.Second / 4)
	}

	n := min(len(p), piece-s.sent%piece)
	s.sent += n
	return n, nil
}

// behindATunnel returns a client whose agent answers no probe from now on, while another agent does.
func behindATunnel(t *testing.T, answer http.HandlerFunc) *http.Client {
	n := newNetwork(t)
	tunnel := n.addDeployment(addrA, addrB)[0]
	tunnel.script = append(tunnel.script, answer)
	c := n.client(t, client.Config{}, addrA)
	mustAnswer(t, c)

	tunnel.unready = func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }
	return &http.Client{Transport: c.Transport()}
}

func TestTransferOutlastsTheProbesThatWaitBehindIt(t *testing.T) {
	for name, q := range map[string]struct {
		body   io.Reader
		answer http.HandlerFunc
	}{
		"an upload, whose last bytes are still on their way": {&slowBytes{}, func(http.ResponseWriter, *http.Request) { <-time.After(5 * time.Second) }},
		"a download": {nil, func(w http.ResponseWriter, _ *http.Request) { io.Copy(w, &slowBytes{}) }},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				web := behindATunnel(t, q.answer)
				res, err := web.Post("http://agent/transfer", "", q.body)
				if err != nil {
					t.Fatal(err)
				}
				defer res.Body.Close()

				if _, err := io.Copy(io.Discard, res.Body); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

func TestUploadEndsWhenItsAgentFreezes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		web := behindATunnel(t, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })

		start := time.Now()
		if _, err := web.Post("http://agent/transfer", "", iotest.OneByteReader(strings.NewReader("small"))); err == nil {
			t.Error("got an answer, want an error")
		}
		expectWithin(t, "the end of a small upload", start, 2*time.Second)
	})
}

func TestUploadOutlastsSingleProbesThatABusyAgentMisses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		busy := n.addDeployment(addrA, addrB)[0]
		busy.script = append(busy.script, func(_ http.ResponseWriter, r *http.Request) { retry.Sleep(r.Context(), 10*time.Second) })
		c := n.client(t, client.Config{}, addrA)
		mustAnswer(t, c)

		var probes atomic.Int32
		busy.unready = func(w http.ResponseWriter, r *http.Request) {
			if probes.Add(1)%2 == 1 {
				<-r.Context().Done()
			}
			ok(wire.HealthReport{Status: "ready"})(w, r)
		}

		res, err := (&http.Client{Transport: c.Transport()}).Post("http://agent/transfer", "", strings.NewReader("small"))
		if err != nil {
			t.Fatal(err)
		}
		res.Body.Close()

		if got := probes.Load(); got < 4 {
			t.Errorf("got %d probes, want several", got)
		}
	})
}
