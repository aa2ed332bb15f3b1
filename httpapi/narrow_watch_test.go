package httpapi_test

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

func TestNarrowTokenWatchesNoSegmentsOfOtherSources(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	const ownSegment = "recordings/cam/2026-01-01/00/00-00.000.ts"

	tokens := newNarrowTokens(t)
	var store *objects.Store
	a := apitest.StartWith(t, func(cfg *httpapiConfig) {
		tokens.configure(cfg)
		store = cfg.Objects.Store("corpus")
	})
	a.Bucket("corpus", mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=0"))
	putObject(t, store, ownSegment, "own")
	putObject(t, store, foreignSegment, "secret")

	tokens.grant("reader", "instances=corpus sources=cam")
	req, _ := http.NewRequestWithContext(t.Context(), "GET", a.URL+"/v1/buckets/corpus/watch?existing=true", nil)
	req.Header.Set("Authorization", "Bearer "+narrowToken)
	req.Close = true
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()

	var page objects.WatchPage
	err = json.NewDecoder(res.Body).Decode(&page)
	if err != nil || len(page.Entries) != 1 || page.Entries[0].Key != ownSegment {
		t.Errorf("got %s with %+v and %v, want only %s", res.Status, page.Entries, err, ownSegment)
	}
}
