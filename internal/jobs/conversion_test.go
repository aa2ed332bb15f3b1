package jobs_test

import (
	"net/http"
	"testing"
)

func TestResultCountsForTheSameBytes(t *testing.T) {
	runCases(t, map[string]func(*fixture){"FromLinkedToStored": testLinkedToStored, "FromStoredToLinked": testStoredToLinked})
}

func testLinkedToStored(fx *fixture) {
	fx.linkDocs("a", "b")
	fx.connect("corpus/upper", docs).finish(2, 0, "docs/a", "docs/b")

	fx.call(http.MethodDelete, "/v1/buckets/corpus/links?folder=docs/", "")
	fx.putDocs("a")
	fx.put("corpus/docs/b", "x")

	fx.connect("corpus/upper", docs).finish(2, 0, "docs/b")
	fx.wantResults("corpus/upper", map[string]string{"docs/a": "A", "docs/b": "X"})
}

func testStoredToLinked(fx *fixture) {
	fx.putDocs("a")
	fx.put("corpus/docs/b", "x")
	fx.connect("corpus/upper", docs).finish(2, 0, "docs/a", "docs/b")

	fx.remove("corpus/docs/a")
	fx.remove("corpus/docs/b")
	fx.linkDocs("a", "b")

	if _, keys := fx.connect("corpus/upper", docs).run(); len(keys) != 1 {
		fx.t.Errorf("got the items %q, want only docs/b", keys)
	}
	fx.wantResults("corpus/upper", map[string]string{"docs/a": "A", "docs/b": "B"})
}
