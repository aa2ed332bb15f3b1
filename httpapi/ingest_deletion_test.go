package httpapi_test

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

func TestWatchedDirectoryInMemoryNeedsAChoice(t *testing.T) {
	a := newAPI(t).populate()
	put := func(settings, directory string) answer {
		return a.do("PUT", "/v1/ingestions/inbox", `{`+settings+`"directory":{"node":"n1",`+directory+`}}`)
	}
	wantRefusal := func(directory string) {
		t.Helper()
		put("", directory).refused(t, wire.CodeInvalidArgument, "directory.done")
	}

	wantRefusal(`"path":"/in"`)
	put("", `"path":"/in","done":"/old","delete":true`).refused(t, wire.CodeInvalidArgument, "directory.delete")
	put("", `"path":"/in","delete":true`).want(t, 200)

	put("", `"path":"/in","done":"/old"`).want(t, 200)
	wantRefusal(`"path":"/in"`)
	put(`"target":"disk-1",`, `"path":"/in"`).want(t, 200)
	wantRefusal(`"path":"/in"`)

	stored := wire.IngestionSpec{Directory: &wire.IngestDirectory{Node: "n1", Path: "/in"}}
	a.store.must(t, state.PutIngestion{Source: "inbox", Spec: stored})
	put(`"ttl_ms":5,`, `"path":"/in"`).want(t, 200)
	wantRefusal(`"path":"/photos"`)
}
