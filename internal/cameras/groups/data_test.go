package groups

import (
	"bufio"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func withMask(id string) *wire.Forward {
	return &wire.Forward{ID: id, Data: []wire.NamedData{{Name: "mask", Length: 2, Bytes: []byte("01")}}}
}

func TestDataIsRefusedWithoutEndingTheConnection(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	s := fx.connect()
	s.writeLine(`{"consumer":"ABCDEFGHIJKLMNOP","sources":["cam-1"],"group":"d","forward":true}`)
	s.add(&wire.Consuming{})

	for text, want := range map[string]error{
		`{"forward":{"data":[{"name":"1x1","length":3}]}}` + "\n{}":             wire.ErrInvalidArgument,
		`{"forward":{"data":[{"name":"a","length":3,"remove":true}]}}` + "\n{}": wire.ErrInvalidArgument,
		`{"forward":{"data":[{"name":"a","length":-1}]}}`:                       wire.ErrInvalidArgument,
		`{"forward":{"data":[{"name":"a"},{"name":"a"}]}}`:                      wire.ErrInvalidArgument,
		`{"forward":{"data":[{"name":"a","format":"x,y"}]}}`:                    wire.ErrInvalidArgument,
		`{"get":{"id":"cam-1-1","name":"a"},"take":1}`:                          wire.ErrInvalidArgument,
		`{"get":{"id":"cam-1-1","name":"a"}}`:                                   wire.ErrConflict,
	} {
		var answer wire.ConsumeAnswer
		s.writeLine(text)
		s.add(&answer)
		if answer.Error == nil || !errors.Is(answer.Error, want) {
			t.Errorf("%s: got %v, want %v", text, answer.Error, want)
		}
	}
}

func TestDataNeedsATokenForTheStage(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	stage := fx.join(wire.Consume{Sources: []string{"cam-1"}, Group: "d", Forward: true})
	defer stage.Close(false)
	fx.put("cam-1", 1)
	_, ids := fx.take(stage, 1)

	stage.writable = []string{"cam-1"}
	if err := stage.forward(t.Context(), withMask(ids[0]), nil); !errors.Is(err, wire.ErrForbidden) {
		t.Errorf("got %v, want ErrForbidden", err)
	}
}

func TestDataIsOnlyForConsumersThatNameItsSource(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	stage := fx.join(wire.Consume{Sources: []string{"cam-1"}, Group: "d", Forward: true})
	defer stage.Close(false)
	next := fx.join(recorder("d.*"))
	fx.put("cam-1", 1)
	_, ids := fx.take(stage, 1)
	fx.must(stage.forward(t.Context(), withMask(ids[0]), nil))
	id := fx.wantNumber(next, 1)
	next.Close(true)

	for _, c := range []struct {
		source string
		want   error
	}{{"d.*", nil}, {"cam-1", wire.ErrConflict}} {
		in := next.spec
		in.Sources, in.Resumed, in.Held = []string{c.source}, true, []string{id}
		resumed, _, err := fx.Open(t.Context(), in)
		fx.must(err)

		if _, _, err := resumed.get(t.Context(), &wire.GetData{ID: id, Name: "mask"}); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", c.source, err, c.want)
		}
		resumed.Close(true)
	}
}

// FuzzReadRequest checks that accepted data has the lengths that its line gives.
func FuzzReadRequest(f *testing.F) {
	f.Add(`{"forward":{"data":[{"name":"a","length":2},{"name":"b","length":1}]}}` + "\nabc{}\n")
	f.Add(`{"forward":{"data":[{"name":"a","length":1},{"name":"b","length":9223372036854775807}]}}` + "\n")
	f.Add(`{"forward":{"data":[{"name":"a","length":67108864},{"name":"b","length":1}]}}` + "\n")
	f.Fuzz(func(t *testing.T, text string) {
		c := &Consumer{hub: &Hub{}, spec: wire.Consume{Forward: true}}
		in := bufio.NewReaderSize(strings.NewReader(text), 16)
		r, err := c.readRequest(in)
		if err != nil || r.buffer == nil {
			return
		}

		var got []byte
		for _, data := range r.Forward.Data {
			got = append(got, data.Bytes[:data.Length]...)
		}
		rest, _ := io.ReadAll(in)
		if _, want, _ := strings.Cut(text, "\n"); string(got)+string(rest) != want {
			t.Errorf("got %q and then %q, want %q", got, rest, want)
		}
	})
}
