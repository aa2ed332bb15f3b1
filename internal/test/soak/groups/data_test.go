package groups

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
)

// changeData lets a stage add, replace, remove or keep each of three names. It returns the request's part,
// and what the frame then carries.
func (s *scenario) changeData(h *hop) (changes []wire.NamedData, carried map[string][]byte) {
	if s.chain.withoutData {
		return nil, h.data
	}

	carried = map[string][]byte{}
	maps.Copy(carried, h.data)
	for _, name := range []string{"mask", "mask.2", "vectors"} {
		switch s.rand.IntN(4) {
		case 0:
			carried[name] = bytes.Repeat([]byte(name+" of "+h.id+"\n"), pick(s, 0, 1, 1, 200))
			changes = append(changes, wire.NamedData{Name: name, Length: int64(len(carried[name])), Bytes: carried[name]})
		case 1:
			delete(carried, name)
			changes = append(changes, wire.NamedData{Name: name, Remove: true})
		}
	}
	return changes, carried
}

// checkData compares the named data of a frame that the consumer holds.
func (l *link) checkData(h *hop) error {
	if want := slices.Sorted(maps.Keys(h.data)); !slices.Equal(h.got.Names, want) {
		return fmt.Errorf("it has the names %q, want %q", h.got.Names, want)
	}

	if h.doubtful { // its agent may have fetched it before the fault
		return nil
	}

	for name, want := range h.data {
		if got, err := l.get(h.id, name); err != nil || !bytes.Equal(got, want) {
			return fmt.Errorf("its %s is %.80q, %v, want %.80q", name, got, err, want)
		}
	}
	return nil
}

func (c *consumer) get(id, name string) ([]byte, error) {
	answer, err := c.ask(wire.ConsumeRequest{Get: &wire.GetData{ID: id, Name: name}})
	if err != nil {
		return nil, err
	}

	data := make([]byte, answer.Data.Length)
	_, err = io.ReadFull(c.in, data)
	return data, err
}

// dataOf returns the bytes that follow a message's line.
func dataOf(message any) (all []byte) {
	if r, _ := message.(wire.ConsumeRequest); r.Forward != nil {
		for _, data := range r.Forward.Data {
			all = append(all, data.Bytes...)
		}
	}
	return all
}

// holdAsStage returns a frame that a stage of today's Go client holds. The permanent group "<prefix>second" reads it.
func (s *scenario) holdAsStage() *client.Frame {
	s.t.Helper()
	source := s.sources[0]
	s.mapTo(source, single)
	_, err := s.api().CreateGroup(s.t.Context(), wire.CreateGroup{Name: wire.GroupName(s.prefix + "second"), Sources: []string{s.prefix + "first.*"}, Forward: true})
	s.must(err)
	s.catchUp()

	first := s.consumeInGo(client.Consume{Sources: []string{string(source.id)}, Group: wire.GroupName(s.prefix + "first"), Forward: true})
	s.writeDirectly(source, source.clusters())
	got, err := first.Take(s.t.Context(), 1)
	s.must(err)
	return got[0]
}

func (s *scenario) consumeInGo(in client.Consume) *client.Consumer {
	s.t.Helper()
	consumer, err := s.api().Consume(s.t.Context(), in)
	s.must(err)
	s.t.Cleanup(func() { consumer.Close() })
	s.catchUp()
	return consumer
}

var someData = map[string]*client.Value{"vectors": {Bytes: []byte("1\n2"), Format: "npy"}, "absent": nil}

const pythonStage = `import framedb, sys
with framedb.consume(sys.argv[1] + "first.*", group=sys.argv[1] + "second", forward=True) as frames:
    frames.take()[0].forward({"old": True})`

// checkDataThroughOldProgram lets a release's Python package be the second stage.
func checkDataThroughOldProgram(t *testing.T, d *deployment, tree string) {
	s := newScenario(t, d, 1, "carried-")
	frame := s.holdAsStage()
	last := s.consumeInGo(client.Consume{Sources: []string{s.prefix + "second.*"}})
	s.must(frame.ForwardData(t.Context(), nil, someData))

	old := program{packages: filepath.Join(tree, "client/python/src")}
	if out, err := old.python(s.deployment, pythonStage, s.prefix).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}

	taken, err := last.Take(t.Context(), 1)
	s.must(err)
	got, err := taken[0].Get(t.Context(), "vectors")
	if want := someData["vectors"]; err != nil || !bytes.Equal(got.Bytes, want.Bytes) || got.Format != want.Format {
		t.Errorf("got %q, %v, want %q", got, err, *want)
	}
}
