package httpapi

import (
	"context"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/httpapi/ingestapi"
)

// The areas cannot import this package, so they declare the interfaces of parts.go again.
// Two of these mention further types of this package and need an adapter.

type ingestAdapter struct{ Ingest }

func adaptIngest(in Ingest) ingestapi.Ingest {
	if in == nil {
		return nil
	}
	return ingestAdapter{in}
}

func (a ingestAdapter) Hold(n int64) (ingestapi.Hold, error) { return a.Ingest.Hold(n) }

func (a ingestAdapter) Take(ctx context.Context, source wire.SourceID, frames []ingest.Frame, level ingest.Level, hold ingestapi.Hold) ([]ingest.Result, error) {
	return a.Ingest.Take(ctx, source, frames, level, hold)
}

type nodesAdapter struct{ kubernetes Nodes }

func adaptNodes(n Nodes) control.Nodes {
	if n == nil {
		return nil
	}
	return nodesAdapter{n}
}

func (a nodesAdapter) Nodes(ctx context.Context) (list []control.KubeNode, err error) {
	nodes, err := a.kubernetes.Nodes(ctx)
	for _, n := range nodes {
		list = append(list, control.KubeNode(n))
	}
	return list, err
}

func (a nodesAdapter) LabelNode(ctx context.Context, name wire.NodeName, tag wire.NodeTag) (control.KubeNode, error) {
	node, err := a.kubernetes.LabelNode(ctx, name, tag)
	return control.KubeNode(node), err
}

func (a nodesAdapter) PodsOn(ctx context.Context, name wire.NodeName) (list []control.KubePod, err error) {
	pods, err := a.kubernetes.PodsOn(ctx, name)
	for _, p := range pods {
		list = append(list, control.KubePod(p))
	}
	return list, err
}
