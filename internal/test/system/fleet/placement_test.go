package fleet

import (
	"bytes"
	"context"
	"fmt"
	"image"
	"image/jpeg"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// newPlacedSite starts three agents with the tag "site", and the clusters c-n1 to c-n3.
func newPlacedSite(t *testing.T, env ...string) *agenttest.Deployment {
	s := agenttest.NewDeployment(t, 3, append(env, "FRAMEDB_NODE_TAG=site")...)
	s.StartReady()
	s.Agents[0].Framedb("cluster create c --each-node --node-tag site", 0)
	return s
}

func openConsumer(p *agenttest.Agent, spec client.Consume) *client.Consumer {
	p.T.Helper()
	ctx, cancel := context.WithTimeout(p.T.Context(), 3*testkit.PollTimeout)
	p.T.Cleanup(cancel)

	consumer, err := p.Client().Consume(ctx, spec)
	if err != nil {
		p.T.Fatal(err)
	}
	p.T.Cleanup(func() { consumer.Close() })
	return consumer
}

func TestDrainMovesPlacedSourcesAndNamesWhatStays(t *testing.T) {
	t.Parallel()
	p := newPlacedSite(t).Agents[0]
	for _, source := range []string{"cam-1", "cam-2"} {
		p.Framedb("source map "+source+" --groups --placed --cluster c-n1", 0)
		p.Framedb("source reassign "+source+" c-n2", 0, "c-n2 (placed)")
	}
	p.Framedb("source map fixed --cluster c-n2", 0)
	p.Framedb("group create absent cam-1 --keep-last 10", 0)

	var picture bytes.Buffer
	if err := jpeg.Encode(&picture, image.NewGray(image.Rect(0, 0, 8, 8)), nil); err != nil {
		t.Fatal(err)
	}
	reader := openConsumer(p, client.Consume{Sources: []string{"cam-1"}, Group: "reader", KeepLast: 10})
	for range 3 {
		_, _, err := p.Request(http.MethodPost, "/v1/ingest/cam-1", http.Header{"Content-Type": {"image/jpeg"}}, bytes.NewReader(picture.Bytes()))
		agenttest.Must(t, err)
	}

	batch := openConsumer(p, client.Consume{Sources: []string{"cam-2"}, Group: "batch"})
	run, err := p.Client().Run(t.Context(), "cam-2", client.RunOptions{})
	if err != nil {
		t.Fatal(err)
	}

	p.AwaitOutput("node drain n2 --wait 0s", 5, "cam-1: group reader has 3 frames to finish")
	taken := 0
	for f, err := range reader.All() {
		if err != nil || f.Dropped != 0 || f.Restarted {
			t.Fatalf("got %+v and %v, want a frame without a gap", f, err)
		}
		if err := f.Ack(t.Context()); err != nil {
			t.Fatal(err)
		}
		taken++
		if taken == 3 {
			break
		}
	}
	reader.Close()

	// Programs may write to the former cluster for a minute. Without the group, that does not matter.
	p.AwaitOutput("node drain n2 --wait 0s", 5, "cam-1: group reader waits for late frames on c-n2")
	p.AwaitOutput("group remove reader --yes", 0)

	p.AwaitOutput("node drain n2 --wait 0s", 5, "cam-2: its run finishes first")
	if err := run.Finish(nil); err != nil {
		t.Fatal(err)
	}
	batch.Close()
	p.AwaitOutput("group remove batch --yes", 0)

	p.Framedb("node drain n2", 4, "still in use", "keep their data on the node", "cam-1 group absent needs a consumer to finish 3 frames",
		"fixed its mapping is not placed framedb source reassign fixed c-n1 --node-tag site")
	p.Framedb("source list", 0, "c-n1 (placed)", "c-n3 (placed)", "fixed site c-n2")

	p.FollowOutput("node drain n2", 4, "framedb source reassign")
	p.Framedb("source list", 0, "fixed site c-n1")

	p.Framedb("source unmap fixed", 0)
	p.Framedb("group remove absent --yes", 0)
	p.Framedb("node drain n2", 0, "n2 is drained")

	p.Framedb("source map cam-3 --placed", 0, "c-n1 (placed)")
	p.Framedb("source balance", 0, "no placed source needs to move", "--undo")
	for _, refused := range []struct {
		mapping wire.CreateMapping
		remedy  string
	}{
		{wire.CreateMapping{NodeTag: "stie", Placed: true}, "framedb node list"},
		{wire.CreateMapping{NodeTag: "stie", Cluster: "c-n1"}, "framedb cluster list"},
	} {
		_, err := p.Client().CreateMapping(t.Context(), "x", refused.mapping)
		if err == nil || !strings.Contains(err.Error(), refused.remedy) {
			t.Errorf("got %v, want the remedy %s", err, refused.remedy)
		}
	}

	_, err = p.Client().UpdateMapping(t.Context(), "cam-3", "site", wire.UpdateMapping{Cluster: "c-n2"})
	if err == nil || !strings.Contains(err.Error(), "framedb node drain n2 --undo") {
		t.Fatalf("got %v, want a refusal of the drained node", err)
	}

	p.Follow(err.Error(), "framedb node drain")
	p.AwaitOutput("status", 0, "site is uneven", "framedb source balance --node-tag site")
	p.Framedb("source balance --dry-run", 0, "cam-3 site c-n1 c-n2", "1 source would move")
	moved := p.FollowOutput("status", 0, "framedb source balance")
	agenttest.Must(t, agenttest.ContainsAll(strings.Join(strings.Fields(moved), " "), "cam-3 site c-n1 c-n2", "1 source moved"))
	p.Framedb("source balance", 0, "no placed source needs to move")

	placed := agenttest.File(t, "mappings: [{source_id: cam-3, node_tag: site}]")
	p.Framedb("export", 0, "source_id: cam-2 node_tag: site metadata:")
	p.Framedb("apply -f "+placed, 0, "0 changes made")
	p.Framedb("apply -f "+agenttest.File(t, "mappings: [{source_id: cam-3, cluster: c-n3}]"), 0)
	p.Framedb("export", 0, "source_id: cam-3 node_tag: site cluster: c-n3")
	p.Framedb("apply -f "+placed, 0)
	p.Framedb("source list", 0, "cam-3 site c-n3 (placed)")

	// A placed mapping waits for the cluster that the same file creates.
	p.Framedb("node label n1 annex", 0)
	p.Framedb("apply -f "+agenttest.File(t, "clusters: [{name: new, node_tag: annex}]\nmappings: [{source_id: door, node_tag: annex}]"), 0)
}

func TestDeathMovesACameraOnceThereIsRoom(t *testing.T) {
	t.Parallel()
	s := newPlacedSite(t, "FRAMEDB_MAX_CAMERAS=1")
	p, dying := s.Agents[0], s.Agents[2]
	api := p.Client()
	testkit.Eventually(t, func() error {
		nodes, err := api.Nodes(t.Context())
		for _, n := range nodes {
			if n.MaxCameras != 1 {
				return fmt.Errorf("%s has registered max_cameras %d, want 1", n.Name, n.MaxCameras)
			}
		}
		return err
	})

	url := videotest.NewCamera(t, videotest.Spec{Frames: 50, FPS: 5}, "").URL()
	for i := 1; i <= 3; i++ {
		if i == 2 {
			p.Framedb("camera add cam-2 --wait 2m "+url, 0, "on n2", "raw pixels")
			continue
		}
		p.Framedb(fmt.Sprintf("source map cam-%d --groups --placed", i), 0, fmt.Sprint("c-n", i))
		p.Framedb(fmt.Sprintf("ingestion set cam-%d --sizes 64x36 --camera %s", i, url), 0)
	}
	p.Framedb("camera update cam-3 --fps 4 --wait 2m", 0, "on n3")
	p.Framedb("camera add extra "+url, 4, "site is full")
	p.Framedb("camera add extra --cluster c-n3 "+url, 4, "max_cameras of 1") // and leaves no mapping
	p.Framedb("source map extra --placed --cluster c-n3", 0)
	p.Framedb("ingestion set extra --camera "+url, 4, "max_cameras of 1")

	consumers := map[string]*client.Consumer{
		"named":   openConsumer(p, client.Consume{Sources: []string{"cam-3"}, Group: "detector"}),
		"unnamed": openConsumer(p, client.Consume{Sources: []string{"cam-3"}}),
	}

	dying.KillServers()
	p.AwaitOutput("status", 0, "source cam-3 cannot leave the dead node n3", "max_cameras")
	p.AwaitOutput("source list", 0, "extra site c-n1 (placed)")
	p.Framedb("camera list", 0, "n3 down")

	freed := time.Now()
	p.Framedb("ingestion delete cam-2", 0)
	for name, consumer := range consumers {
		for f, err := range consumer.All() {
			if err != nil {
				t.Fatal(err)
			}
			if f.Time.Before(freed.Add(-5 * time.Second)) {
				continue // from before the death
			}
			if !f.Restarted {
				t.Errorf("the first frame of the %s group after the death lacks restarted", name)
			}
			break
		}
	}
	p.Framedb("source list", 0, "cam-3 site c-n2 (placed)")
}
