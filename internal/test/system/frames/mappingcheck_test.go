package frames

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestMetadataIsConsistentAcrossWritePaths(t *testing.T) {
	t.Parallel()
	p := agenttest.NewPipeline(t)
	api, data := p.DB.Client(), []byte("data")
	mapSource := func(source, metadata string) {
		p.Change(http.MethodPost, "/v1/sources/"+source+"/mappings", `{"node_tag":"node-1","metadata":`+metadata+`}`)
	}
	for i, count := range []string{`2`, `2.0`, `"2"`} {
		source := wire.SourceID(fmt.Sprint("count-", i))
		mapSource(string(source), `{"ref_count":`+count+`}`)
		key := func(n uint64) wire.FrameKey { return wire.NewFrameKey(source, 0, 0, n) }
		frame := func(n uint64) []ingest.Frame {
			return []ingest.Frame{{Key: key(n), Sizes: []ingest.Size{{Name: "8x8", Data: data}}}}
		}
		_, errPut := p.DB.PutFrame(t.Context(), key(1), map[string][]byte{"8x8": data}, frames.PutOptions{})
		_, errOnce := p.DB.StoreOnce(t.Context(), source, frame(2), frames.PutOptions{})
		_, errIngest := api.Ingest(t.Context(), source, frame(3), client.IngestOptions{})
		p.Change(http.MethodPut, fmt.Sprintf("/v1/frames/%s/%s/8x8", source, url.PathEscape(key(4).String())), string(data))
		page, err := api.ListFrames(t.Context(), source, "", "", 100)
		if err := errors.Join(errPut, errOnce, errIngest, err); err != nil || len(page.Frames) != 4 {
			t.Fatalf("ref_count %s: %+v, %v", count, page, err)
		}
		for _, f := range page.Frames {
			if f.Count != 2 {
				t.Errorf("ref_count %s gives %+v", count, f)
			}
		}
	}

	mapSource("bad-1", `{"ref_count":2.5}`)
	mapSource("bad-2", `{"groups":"yes"}`)
	p.AwaitStatus(0, "source bad-1 to cluster c1 has an unusable value", "metadata.ref_count", "1 other mapping")
	p.Change(http.MethodPatch, "/v1/sources/bad-1/mappings/node-1", `{"metadata":{"ref_count":2}}`)
	p.AwaitStatus(0, "source bad-2 to cluster c1 has an unusable value", "metadata.groups")
	p.Change(http.MethodDelete, "/v1/sources/bad-2/mappings/node-1", "")
	testkit.Until(t, "the finding ends", testkit.Holds(func() bool {
		out, code := p.RunStatus()
		return code == 0 && !strings.Contains(out, "unusable")
	}))
}
