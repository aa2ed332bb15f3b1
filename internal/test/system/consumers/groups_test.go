package consumers

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestGroupCommandsManagePermanentGroups(t *testing.T) {
	t.Parallel()
	p := agenttest.NewPipeline(t, "FRAMEDB_SUM_GROUP_METRICS=true")
	p.Framedb("group create recorder door-* --keep-last 100", 0, "recorder true 100 false false - door-*")
	p.Framedb("group create recorder cam-1", 4, "framedb group update")
	p.Framedb("group create other cam-1 --keep-last 0", 2, "0 is out of range")
	p.Framedb("group list", 0, "waits for door-*")
	p.Framedb("group update recorder", 2, "give sources")
	p.Framedb("group update other --spread", 3, "framedb group create other")
	p.Framedb("group update recorder cam-* door", 0, "cam-*", "door")
	p.Framedb("group update recorder cam-*", 0, "recorder true 100 false false - cam-*")
	p.Write(3)
	p.Framedb("group update recorder --keep-last 2 --node-tag node-1", 0)
	p.Framedb("group show recorder", 0, "recorder true 2 false false node-1 cam-*")
	p.Framedb("group list", 0, "recorder node-1 c1 cam-1 none", "permanent")
	testkit.Until(t, "the summed metrics", func() error {
		return agenttest.ContainsAll(p.Metrics(), `framedb_group_lag_frames{cluster="c1",group="recorder"} 2`)
	})
	c := p.Consume(t.Context(), client.Consume{Group: "recorder"})
	if first := agenttest.WantBatch(t, c, 2, 3)[0]; first.Dropped != 1 {
		t.Errorf("got %+v", first.ConsumedFrame)
	}
	p.Framedb("group remove recorder", 4, "has consumers")
	c.Close()
	testkit.Until(t, "the consumer has left", func() error {
		list, err := p.DB.Client().Groups(t.Context(), "")
		if err == nil && len(list.Groups[0].Consumers) > 0 {
			err = fmt.Errorf("%+v", list.Groups[0].Consumers)
		}
		return err
	})
	p.Framedb("group remove recorder", 0, "frames released: 2")
	p.Framedb("group show recorder", 3, "not recorded")
}

// The machine reboots while the recorder is down. A camera is mapped and frames are ingested
// before Redis is back.
func TestGroupSurvivesReboot(t *testing.T) {
	t.Parallel()
	p := agenttest.NewPipeline(t)
	in := client.Consume{Group: "recorder", KeepLast: 100}
	p.Consume(t.Context(), in).Close()
	testkit.Until(t, "the record names the cluster", func() error {
		if g, err := p.DB.Client().Group(t.Context(), "recorder"); err != nil || g.ModifyIndex == g.CreateIndex {
			return fmt.Errorf("%+v, %v", g, err)
		}
		return nil
	})
	p.KillServers()
	p.StartReady()
	mapping := wire.CreateMapping{NodeTag: "node-1", Metadata: json.RawMessage(`{"groups":true,"ref_count":1}`)}
	if _, err := p.DB.Client().CreateMapping(t.Context(), "cam-2", mapping); err != nil {
		t.Fatal(err)
	}
	const frames = 20
	for n := range frames {
		for _, source := range []string{"cam-1", "cam-2"} {
			res, err := p.HTTP().Post("http://"+p.Addr()+"/v1/ingest/"+source+"?size=8x8", "application/octet-stream", strings.NewReader(fmt.Sprint(n)))
			if err != nil || res.StatusCode != http.StatusOK {
				t.Fatalf("got %v, %v", res, err)
			}
			res.Body.Close()
		}
	}
	next := map[wire.SourceID]int{}
	for f, err := range p.Consume(t.Context(), in).All() {
		if err != nil {
			t.Fatal(err)
		}
		if string(f.Data) != fmt.Sprint(next[f.Source]) || f.Dropped != 0 || f.Source == "cam-1" && f.Restarted != (next["cam-1"] == 0) {
			t.Fatalf("got %q after %d frames: %+v", f.Data, next[f.Source], f.ConsumedFrame)
		}
		if next[f.Source]++; next["cam-1"]+next["cam-2"] == 2*frames {
			break
		}
	}
}
