package httpapi_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func bucketRequest(id, fields string) string {
	return fmt.Sprintf(`{"framedb_id": %q, "node_tag": "node-1", %s}`, id, fields)
}

func TestBucketSpecIsCompletedByTheAgent(t *testing.T) {
	a := newAPI(t)
	create := func(id, fields string) wire.PersistentInstance {
		t.Helper()
		answer := a.do("POST", "/v1/storage", bucketRequest(id, fields), "Idempotency-Key", "key-of-"+id)
		return decoded[wire.PersistentInstance](t, answer.want(t, 201))
	}

	own := create("own", `"bodies": {"size": "2GiB"}`)
	if b := own.Bodies; b.Node != "n1" || b.Size != "2Gi" || len(b.Identity) != 16 || !own.Exclusive {
		t.Errorf("got %+v and exclusive %v, want an exclusive bucket of 2Gi on n1", b, own.Exclusive)
	}
	if secret, _ := a.store.View().Secret("own"); len(secret.Password) < 20 {
		t.Errorf("got a password of %d characters, want one of its own", len(secret.Password))
	}
	if retried := create("own", `"bodies": {"size": "2GiB"}`); !reflect.DeepEqual(retried.Bodies, own.Bodies) {
		t.Errorf("got %+v for a retry, want %+v", retried.Bodies, own.Bodies)
	}

	long := strings.Repeat("a-", 25) + "z"
	external := create(long, `"bodies": {}, "external": {"address": "db:4000"}`)
	if database := external.External.Database; !strings.HasSuffix(database, external.Bodies.Identity) || external.Bodies.Identity == own.Bodies.Identity {
		t.Errorf("got the database %q, want one with an identity of its own", database)
	}
	if named := create("named", `"bodies": {}, "external": {"address": "db:4000", "database": "mine"}`); named.External.Database != "mine" {
		t.Errorf("got the database %q, want mine", named.External.Database)
	}

	for sent, want := range map[string]string{"3GiB": "3Gi", "": ""} {
		answer := a.do("PATCH", "/v1/storage/own", fmt.Sprintf(`{"bodies": {"size": %q}}`, sent)).want(t, 200)
		if got := decoded[wire.PersistentInstance](t, answer).Bodies; got.Size != want || got.Identity != own.Bodies.Identity {
			t.Errorf("size %q: got %+v, want the same bucket with the size %q", sent, got, want)
		}
	}
}

func TestBucketSpecThatIsWrongChangesNothing(t *testing.T) {
	a := newAPI(t).populate()
	a.post("/v1/storage", bucketRequest("own", `"bodies": {"identity": "0123456789abcdef"}`)).want(t, 201)
	before := a.store.tables(t)

	for _, c := range []struct {
		method, path, body string
		code               wire.Code
		field              string
	}{
		{"POST", "", bucketRequest("b", `"bodies": {"size": "much"}`), wire.CodeInvalidArgument, "bodies.size"},
		{"POST", "", bucketRequest("b", `"bodies": {"identity": "../../etc"}`), wire.CodeInvalidArgument, "bodies.identity"},
		{"POST", "", bucketRequest("b", `"bodies": {"identity": "0123456789abcdef"}`), wire.CodeAlreadyExists, "bodies.identity"},
		{"POST", "", bucketRequest("b", `"bodies": {"node": "n2"}`), wire.CodeNoLiveNode, "bodies.node"},
		{"POST", "", bucketRequest("b", `"bodies": {"store": "unknown"}`), wire.CodeInvalidArgument, "bodies.store"},
		{"POST", "", bucketRequest("b", `"bodies": {"store": "s", "node": "n1"}`), wire.CodeInvalidArgument, "bodies.store"},
		{"POST", "", bucketRequest("own", `"bodies": {}`), wire.CodeAlreadyExists, "framedb_id"},
		{"PATCH", "/own", `{"bodies": {"size": "-1"}}`, wire.CodeInvalidArgument, "bodies.size"},
		{"PATCH", "/own", `{"exclusive": false}`, wire.CodeInvalidArgument, "exclusive"},
		{"PATCH", "/own", `{"password": ""}`, wire.CodeInvalidArgument, "password"},
		{"PATCH", "/disk-1", `{"bodies": {"size": "1Gi"}}`, wire.CodeConflict, "bodies"},
	} {
		a.do(c.method, "/v1/storage"+c.path, c.body).refused(t, c.code, c.field)
	}

	if a.store.tables(t) != before {
		t.Error("a refused request has changed something")
	}
}

func TestBucketSharesNoDatabaseWithAnotherInstance(t *testing.T) {
	a := newAPI(t)
	a.post("/v1/storage", bucketRequest("plain", `"external": {"address": "db:1"}`)).want(t, 201)
	a.post("/v1/storage", bucketRequest("twin", `"external": {"address": "db:1", "database": "framedb"}`)).want(t, 201)
	a.post("/v1/storage", bucketRequest("own", `"bodies": {}, "external": {"address": "db:1", "database": "mine"}`)).want(t, 201)
	a.do("PATCH", "/v1/storage/own", `{"external": {"address": "db:1", "fallbacks": "db:2"}}`).want(t, 200)
	before := a.store.tables(t)

	for _, c := range []struct{ method, path, body string }{
		{"POST", "", bucketRequest("b", `"bodies": {}, "external": {"address": "db:1", "database": "`+wire.DefaultDatabase+`"}`)},
		{"POST", "", bucketRequest("b", `"external": {"address": "db:2", "database": "mine"}`)},
		{"PATCH", "/plain", `{"external": {"address": "db:1", "database": "mine"}}`},
		{"PATCH", "/own", `{"external": {"address": "db:1", "database": "` + wire.DefaultDatabase + `"}}`},
	} {
		a.do(c.method, "/v1/storage"+c.path, c.body).refused(t, wire.CodeConflict, "external.database")
	}

	if a.store.tables(t) != before {
		t.Error("a refused request has changed something")
	}
	a.post("/v1/storage", bucketRequest("b", `"external": {"address": "other:1", "database": "mine"}`)).want(t, 201)
}
