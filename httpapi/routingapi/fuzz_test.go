package routingapi

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web/webtest"
)

func FuzzDecode(f *testing.F) {
	webtest.AddBodies(f)
	f.Fuzz(func(t *testing.T, body []byte) {
		webtest.DecodeBoth[wire.CreateMapping](t, body, "node_tag")
		webtest.DecodeBoth[mappingRequest](t, body, "sourceId", "nodeTag")
	})
}
