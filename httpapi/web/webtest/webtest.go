// Package webtest has the checks that the fuzz tests of several areas share.
package webtest

import (
	"encoding/json"
	"errors"
	"reflect"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
)

// DecodeBoth decodes a body in both dialects. Neither may panic or return an unexpected code,
// and lenient must give the same result for every body that strict accepts.
func DecodeBoth[In any](t *testing.T, body []byte, need ...string) {
	strict, lenient := web.NewDecoder[In](true, need), web.NewDecoder[In](false, need)
	var s, l In
	strictErr, lenientErr := strict.Decode(body, &s), lenient.Decode(body, &l)
	for _, err := range []error{strictErr, lenientErr} {
		var e *wire.Error
		if err != nil && (!errors.As(err, &e) || e.Code.HTTPStatus() != 400 || len(e.Message) > 4096) {
			t.Errorf("%q: error %T %v", body, err, err)
		}
	}
	if strictErr == nil && (lenientErr != nil || !reflect.DeepEqual(s, l)) {
		t.Errorf("%q: strict %+v, lenient %+v %v", body, s, l, lenientErr)
	}
	var std map[string]json.RawMessage
	stdErr := json.Unmarshal(body, &std)
	if lenientErr != nil {
		if stdErr != nil && wire.CodeOf(lenientErr) != wire.CodeMalformed {
			t.Errorf("%q is no object, but the error is %v", body, lenientErr)
		}
		return
	}
	if stdErr != nil {
		t.Errorf("%q was taken: encoding/json says %v", body, stdErr)
	}
	for _, name := range need {
		if raw, found := std[name]; !found || string(raw) == "null" {
			t.Errorf("%q was taken without %q", body, name)
		}
	}
}

// AddBodies adds the seeds for DecodeBoth.
func AddBodies(f *testing.F) {
	for _, seed := range []string{
		`{}`, `{"name":"a","node_tag":"n","replicas":3,"quorum":2}`, `{"name":null}`, `{"a":1,"a":2}`, ` {"x":[{"y":"\u00e9\"\\"}]} `,
		`{"decrements":[{"key":"k","by":1,"sizes":["8x8"]},null]}`, `{"metadata":{"a":[1,2,{"b":"}"}]}}`, "", "[", `{"a":1e400}`, `{"by":-0}`,
		`{"\u0073ourceId":"x"}`, `{"clusterList":["a",1]}`, `{"decrements":[[[[]]]]}`,
	} {
		f.Add([]byte(seed))
	}
}
