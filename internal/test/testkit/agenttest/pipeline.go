package agenttest

import (
	"context"
	"fmt"
	"net/http"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

// StartWithSource returns a single agent with the cluster c, and the source cam-1 without groups.
func StartWithSource(t testing.TB, env ...string) *Agent {
	t.Helper()
	a := Start(t, env...)
	a.Post("/cluster/createCluster", `{"clusterName": "c", "nodeTag": "node-1", "replicas": 1, "quorum": 1, "enableMetrics": false}`)
	a.Change(http.MethodPost, "/v1/sources/cam-1/mappings", `{"node_tag": "node-1"}`)
	return a
}

// Pipeline is a single agent with the cluster c1, the source cam-1 for consumer groups, and a program.
type Pipeline struct {
	*Agent
	DB *client.FrameDB
	N  uint64 // the number of the last frame that was written
}

// NewPipeline starts the agent with further settings.
func NewPipeline(t testing.TB, env ...string) *Pipeline {
	t.Helper()
	a := Start(t, env...)
	p := &Pipeline{Agent: a, DB: a.Open()}

	spec := wire.ClusterSpec{NodeTag: "node-1", Replicas: 1, Quorum: 1}
	_, err := p.DB.Client().CreateCluster(t.Context(), wire.CreateCluster{Name: "c1", ClusterSpec: spec}, testkit.PollTimeout)
	Must(t, err)

	mapping := wire.CreateMapping{NodeTag: "node-1", Metadata: []byte(`{"groups":true,"ref_count":1}`)}
	_, err = p.DB.Client().CreateMapping(t.Context(), "cam-1", mapping)
	Must(t, err)
	return p
}

// Write stores n further frames, whose data and metadata have their number.
func (p *Pipeline) Write(n int) {
	p.T.Helper()
	for range n {
		p.N++
		data := map[string][]byte{"8x8": fmt.Append(nil, "frame ", p.N)}
		opts := frames.PutOptions{Meta: fmt.Sprintf(`{"n":%d}`, p.N)}
		_, err := p.DB.PutFrame(p.T.Context(), wire.NewFrameKey("cam-1", 0, 0, p.N), data, opts)
		Must(p.T, err)
	}
}

// Consume returns a consumer of the sources cam-*. It is closed when the test ends.
func (p *Pipeline) Consume(ctx context.Context, in client.Consume) *client.Consumer {
	p.T.Helper()
	in.Sources = []string{"cam-*"}
	consumer, err := p.DB.Consume(ctx, in)
	Must(p.T, err)
	p.T.Cleanup(func() { consumer.Close() })
	return consumer
}

// WantBatch takes the frames that [Pipeline.Write] has stored with these numbers, and checks them.
func WantBatch(t testing.TB, consumer *client.Consumer, numbers ...int) []*client.Frame {
	t.Helper()
	var all []*client.Frame
	for len(all) < len(numbers) {
		ctx, cancel := context.WithTimeout(t.Context(), testkit.PollTimeout)
		got, err := consumer.Take(ctx, len(numbers)-len(all))
		cancel()
		Must(t, err)
		all = append(all, got...)
	}

	for i, f := range all {
		want := fmt.Sprint("frame ", numbers[i])
		if string(f.Data) != want || string(f.Meta) != fmt.Sprintf(`{"n":%d}`, numbers[i]) {
			t.Errorf("got %q with %s, want %q", f.Data, f.Meta, want)
		}
	}
	return all
}
