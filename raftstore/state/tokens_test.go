package state_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// tokensSnapshot is a stored format: later versions must read it.
const tokensSnapshot = `{"framedb_snapshot":1,"index":1,"tables":{}}
{"t":"tokens","r":{"name":"trainer","role":"reader","instances":["corpus"],"value":"the-value-of-the-token"}}
{"end":1}
`

func TestTokensSurviveSnapshots(t *testing.T) {
	first, second := state.New(), state.New()
	var written bytes.Buffer
	if err := first.Restore(strings.NewReader(tokensSnapshot)); err != nil {
		t.Fatal(err)
	}
	if _, err := first.Snapshot().WriteTo(&written); err != nil {
		t.Fatal(err)
	}
	if err := second.Restore(&written); err != nil {
		t.Fatal(err)
	}

	want := wire.Token{Name: "trainer", Role: "reader", Instances: []string{"corpus"}}
	expectSameRows(t, "tokens", second.View().Tokens(), []wire.TokenWithValue{{Token: want, Value: "the-value-of-the-token"}})
}
