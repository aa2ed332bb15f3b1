package copies

import (
	"bytes"
	"io"
	"sync"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// holdPut returns when an agent has admitted a put, and has too few of its bytes to begin a file. finish sends the rest,
// and expects that the object is stored.
func (s *site) holdPut(a *agenttest.Agent, key objects.Key) (finish func()) {
	store, err := a.Client().Objects(s.t.Context(), instance)
	agenttest.Must(s.t, err)
	content := testkit.Noise(string(key), 2*bodies.MaxInline)

	r, w := io.Pipe()
	result := make(chan error, 1)
	go func() {
		_, err := store.Put(s.t.Context(), key, r, objects.PutOptions{})
		r.Close()
		result <- err
	}()

	// The client reads nothing before the agent asks for the body.
	_, err = io.CopyN(w, bytes.NewReader(content), 1)
	agenttest.Must(s.t, err)

	return func() {
		_, err := w.Write(content[1:])
		w.CloseWithError(err)
		if err := <-result; err != nil {
			s.t.Errorf("got %v for the put of %s, want it stored", err, key)
			return
		}

		s.mu.Lock()
		defer s.mu.Unlock()
		s.ledger[key] = string(content)
	}
}

func TestPauseLetsPutsInProgressFinish(t *testing.T) {
	t.Parallel()
	s := newBucketSite(t)
	s.createBucket("--node n1")

	// Each agent has a put, which goes on only when the pause has begun.
	pause := func(name, command string, hasBegun func(*wire.PersistentInstance) bool) {
		var finishes []func()
		for _, a := range s.Agents {
			finishes = append(finishes, s.holdPut(a, objects.Key(name+"-"+string(a.Name))))
		}

		s.Agents[0].Framedb(command+" --wait 1ms", 5)
		s.await("the pause begins", hasBegun)

		var puts sync.WaitGroup
		for _, finish := range finishes {
			puts.Go(finish)
		}
		puts.Wait()
	}

	pause("move", "bucket move "+instance+" --to n2", func(p *wire.PersistentInstance) bool {
		return p.Move == nil || p.Move.Stage != wire.MoveCopying
	})
	s.await("the move ends", func(p *wire.PersistentInstance) bool { return p.Move == nil && p.Bodies.Node == "n2" })
	agenttest.Must(t, s.CatchUp())

	pause("growth", "bucket update "+instance+" --copies 3", func(p *wire.PersistentInstance) bool { return len(p.Members) > 0 })
	s.checkFolders()
	s.checkObjects(s.Agents[0])
}
