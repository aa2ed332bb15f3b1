package configapi

import (
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/httpapi/web/webtest"
)

// FuzzQuery: numbers and waits stay in their bounds.
func FuzzQuery(f *testing.F) {
	for _, s := range []string{"wait=5m", "wait=90", "wait=-1s", "limit=10&index=7", "wait=9999999h", "index=18446744073709551615", "%zz"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, raw string) {
		q, err := url.ParseQuery(raw)
		if err != nil {
			return
		}
		if d, err := web.ParseWait(q, time.Minute); err == nil && (d < 0 || d > 10*time.Minute) {
			t.Errorf("%q: wait %v", raw, d)
		}
		if n, err := web.ParseUint(q, "limit", web.DefaultPage, 1, wire.MaxPage); err == nil && (n < 1 || n > wire.MaxPage) {
			t.Errorf("%q: limit %d", raw, n)
		}
		if tables, err := tablesOf(q); err == nil && strings.Contains(raw, "table=") && len(tables) == 0 && q.Has("table") {
			t.Errorf("%q: no table", raw)
		}
	})
}

func FuzzDecode(f *testing.F) {
	webtest.AddBodies(f)
	f.Fuzz(func(t *testing.T, body []byte) {
		webtest.DecodeBoth[wire.CreateCluster](t, body, "name", "node_tag", "replicas", "quorum")
		webtest.DecodeBoth[wire.UpdateCluster](t, body)
		webtest.DecodeBoth[wire.DecrementFrames](t, body, "decrements")
		webtest.DecodeBoth[clusterListRequest](t, body, "clusterList")
		webtest.DecodeBoth[createClustersRequest](t, body, "clusterPrefix")
	})
}
