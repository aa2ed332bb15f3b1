package client_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/planetest"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

// classStep is described in testdata/README.md.
type classStep struct {
	Do            string
	Keys, Sizes   []string
	Values        map[string]string
	By            int64
	To            wire.ClusterName
	First, Frames int
	Want          []*string
	Fails         bool
}

// expand returns the keys of all frames of the step.
func (s *classStep) expand(patterns ...string) (keys []string) {
	for n := range max(s.Frames, 1) {
		for _, pattern := range patterns {
			keys = append(keys, strings.ReplaceAll(pattern, "$", frame(s.First+n).String()))
		}
	}
	return keys
}

func (s *classStep) compare(read []frames.Frame) error {
	var wanted []string
	for _, value := range slices.Repeat(s.Want, max(s.Frames, 1)) {
		if value == nil {
			value = new("-")
		}
		wanted = append(wanted, *value)
	}

	if got := contents(read); !slices.Equal(got, wanted) {
		return fmt.Errorf("got %.200s, want %.200s", fmt.Sprint(got), fmt.Sprint(wanted))
	}
	return nil
}

func TestFrameDBPassesTheCasesThatPythonShares(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("testdata/class.json")
	if err != nil {
		t.Fatal(err)
	}
	var cases map[string][]classStep
	if err := json.Unmarshal(text, &cases); err != nil {
		t.Fatal(err)
	}

	for name, steps := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newClassCase(t, steps)
			for i, step := range steps {
				if err := c.run(&step); (err != nil) != step.Fails {
					t.Fatalf("step %d, %s: got %v, want a failure: %v", i, step.Do, err, step.Fails)
				}
			}
		})
	}
}

type classCase struct {
	t     *testing.T
	agent *planetest.Plane
	first *redistest.Cluster
	db    *client.FrameDB
}

func newClassCase(t *testing.T, steps []classStep) *classCase {
	has := func(event string) bool {
		return slices.ContainsFunc(steps, func(s classStep) bool { return s.Do == event })
	}
	members := 1
	if has("failover") {
		testkit.Slow(t)
		members = 2
	}

	agent := planetest.Start(t)
	first := agent.AddCluster(t, "first", members)
	if has("move") {
		agent.AddCluster(t, "second", 1)
	}
	agent.Write(cam, "tag-a", "first", "")
	return &classCase{t, agent, first, agent.Open(t)}
}

func (c *classCase) run(s *classStep) error {
	switch s.Do {
	case "push":
		return c.push(s)
	case "get":
		return c.get(s)
	case "get_async":
		return c.getAsync(s)
	case "decrement":
		return c.decrement(s)
	case "frames_channel":
		return c.db.RegisterFramesChannel(cam, func(client.FramesResult) {})
	case "delete_channel":
		return c.db.RegisterFrameDeleteChannel(cam)
	case "await":
		testkit.Eventually(c.t, func() error { return c.get(s) })
	case "require_sizes":
		c.db.SetRequiredSizes(s.Sizes...)
	case "upper_serializer":
		c.db.SetOutputSerializer(upperOutputs)
	case "failing_serializer":
		c.db.SetOutputSerializer(func(map[string][]byte) (map[string][]byte, error) { return nil, errors.New("refused") })
	case "failover":
		c.failover()
	case "stop_agent", "start_agent":
		c.agent.SetDown(s.Do == "stop_agent")
		c.agent.CloseClientConnections()
	case "move":
		c.move(s.To)
	default:
		c.t.Fatalf("unknown step %q", s.Do)
	}
	return nil
}

func upperOutputs(outputs map[string][]byte) (map[string][]byte, error) {
	for key, value := range outputs {
		outputs[key] = bytes.ToUpper(value)
	}
	return outputs, nil
}

func (c *classCase) push(s *classStep) error {
	outputs := map[string][]byte{}
	for pattern, value := range s.Values {
		for _, key := range s.expand(pattern) {
			outputs[key] = []byte(value)
		}
	}
	return c.db.PushSync(c.t.Context(), cam, outputs)
}

func (c *classCase) get(s *classStep) error {
	batch, err := c.db.GetFramesFrom(c.t.Context(), cam, s.expand(s.Keys...))
	if err != nil {
		return err
	}
	defer batch.Release()
	return s.compare(batch.Frames)
}

func (c *classCase) getAsync(s *classStep) error {
	done := make(chan error, 1)
	compare := func(r client.FramesResult) { done <- errors.Join(r.Err, s.compare(r.Frames)) }
	if err := c.db.GetFramesAsync(c.t.Context(), cam, s.expand(s.Keys...), nil, compare); err != nil {
		return err
	}
	return <-done
}

func (c *classCase) decrement(s *classStep) error {
	var batch []wire.Decrement
	for _, key := range s.expand(s.Keys...) {
		batch = append(batch, wire.Decrement{Key: key, By: s.By, Sizes: s.Sizes})
	}
	_, err := c.db.DecrBatchKeys(c.t.Context(), cam, batch)
	return err
}

// failover waits for the replica first, because Sentinel alone would lose the latest writes.
func (c *classCase) failover() {
	master, replica := c.first.Servers[0].Client(), c.first.Servers[1].Client()
	testkit.Until(c.t, "the replica has all keys", testkit.Holds(func() bool {
		keys := master.DBSize(c.t.Context()).Val()
		return keys > 0 && replica.DBSize(c.t.Context()).Val() == keys
	}))
	c.first.Failover()
}

func (c *classCase) move(to wire.ClusterName) {
	c.agent.Write(cam, "tag-a", to, "")
	testkit.Until(c.t, "the move is followed", testkit.Holds(func() bool {
		_, mapping, _ := c.db.Cluster(c.t.Context(), cam)
		return mapping.Cluster == to
	}))
}
