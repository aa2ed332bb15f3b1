package httpapi_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

// A mapping is copied field by field from the request to the command to the row.
func TestNewMappingKeepsEveryField(t *testing.T) {
	a := newAPI(t).populate()
	in := testkit.Filled[wire.CreateMapping](t)
	in.NodeTag, in.Cluster = "node-1", "beta"
	body, err := json.Marshal(in)
	res := a.do("POST", "/v1/sources/new/mappings", string(body)).want(t, 201)
	var sent, stored map[string]json.RawMessage
	if err := errors.Join(err, json.Unmarshal(body, &sent), json.Unmarshal([]byte(res.body), &stored)); err != nil {
		t.Fatal(err)
	}
	for name, want := range sent {
		if !bytes.Equal(stored[name], want) {
			t.Errorf("%s is stored as %q, want %s", name, stored[name], want)
		}
	}
}
