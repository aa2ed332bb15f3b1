package wire_test

import (
	"bytes"
	"encoding/json"
	"reflect"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

func TestHandWrittenJSONKeepsEveryField(t *testing.T) {
	keepsEveryField(t, (*wire.Mapping).AppendJSON, wire.ReadMapping)
	keepsEveryField(t, (*wire.DecrementFrames).AppendJSON, wire.ReadDecrementFrames)
	keepsEveryField(t, (*wire.DecrementResults).AppendJSON, wire.ReadDecrementResults)
}

func keepsEveryField[T any](t *testing.T, write func(*T, []byte) []byte, read func([]byte) (T, bool)) {
	t.Helper()
	value := testkit.Filled[T](t)
	want, err := json.Marshal(value)
	if got := write(&value, nil); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%T is written as %s, want %s (%v)", value, got, want, err)
	}
	if got, plain := read(want); !plain || !reflect.DeepEqual(got, value) {
		t.Errorf("%s is read as %+v (plain: %t)", want, got, plain)
	}
}
