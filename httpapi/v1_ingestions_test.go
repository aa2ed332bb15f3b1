package httpapi_test

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestIngestionStoresSubfolders(t *testing.T) {
	a, _ := ingestAPI(t)
	spec := fmt.Sprintf(`{"directory":{"node":%q,"path":"/in","delete":true,"subfolders":true}}`, a.store.View().Nodes()[0].Name)
	if got := decoded[wire.Ingestion](t, a.do("PUT", "/v1/ingestions/cam-1", spec, "Content-Type", "application/json").want(t, 200)); !got.Directory.Subfolders {
		t.Errorf("stored %+v", got)
	}
}

// TestMappingSizesAreLimitedToDecrementLimit: nobody could count its frames
// down.
func TestMappingSizesAreLimitedToDecrementLimit(t *testing.T) {
	a, _ := ingestAPI(t)
	sizes := make([]string, wire.MaxIngestSizes+1)
	for i := range sizes {
		sizes[i] = fmt.Sprintf("%dx1", i+1)
	}
	body := func(n int) string {
		text, _ := json.Marshal(map[string]any{"node_tag": "node-1", "metadata": map[string]any{"sizes": sizes[:n]}})
		return string(text)
	}
	a.do("POST", "/v1/sources/cam-65/mappings", body(len(sizes)), "Content-Type", "application/json").refused(t, wire.CodeInvalidArgument, "metadata.sizes")
	a.do("POST", "/v1/sources/cam-65/mappings", body(len(sizes)-1), "Content-Type", "application/json").want(t, 201)
}
