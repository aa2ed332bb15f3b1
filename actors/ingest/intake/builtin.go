package intake

import (
	"context"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/actors/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// queueOf is the Kind of queues. A queue belongs to the owner of its cluster. During a change of
// owner, two nodes briefly read the same queue; duplicates are stored once.
func (i *Intake) queueOf(v *state.View, row *wire.Ingestion) Input {
	q := row.Queue
	if q == nil {
		return nil
	}
	if c, found := v.Cluster(q.Cluster); !found || c.Status.Owner != i.cfg.Node {
		return nil
	}
	return builtinInput{i, ingest.Input{Kind: ingest.InputKind(q.Kind), Cluster: q.Cluster, Key: q.Key, Group: q.Group}}
}

// directoryOf is the Kind of directories. A directory belongs to the node that it names.
func (i *Intake) directoryOf(_ *state.View, row *wire.Ingestion) Input {
	d := row.Directory
	if d == nil || d.Node != i.cfg.Node {
		return nil
	}

	in := ingest.Input{Kind: ingest.InputDirectory, Path: d.Path, Glob: d.Pattern, Subfolders: d.Subfolders, After: ingest.AfterDelete}
	if d.Format == wire.DirectoryData {
		in.Target = row.Target
	}
	if d.Done != "" {
		in.After, in.Done = ingest.AfterMove, d.Done
	}
	return builtinInput{i, in}
}

// builtinInput is a queue or a directory.
type builtinInput struct {
	intake *Intake
	ingest.Input
}

func (in builtinInput) Name() string { return string(in.Kind) }

func (in builtinInput) NewFetcher(service *ingest.Service, source wire.SourceID) Fetcher {
	i := in.intake
	f := &ingest.Fetcher{Service: service, Source: source, Input: in.Input}
	if in.Cluster != "" {
		f.Queues = queues{i, in.Cluster}
	}
	if in.Target != "" {
		f.Store = i.cfg.Objects(in.Target)
		f.LinkFolders = func() []string { return i.cfg.View().LinkFolders(in.Target) }
		f.Expiry = func() wire.ExpiryRules { return i.cfg.View().ExpiryRules(in.Target) }
	}
	return &builtinFetcher{i, f}
}

type builtinFetcher struct {
	intake *Intake
	*ingest.Fetcher
}

// Status reports a source without a target even before its first frame arrives.
func (f *builtinFetcher) Status() wire.IngestInput {
	st := f.Fetcher.Status()
	out := wire.IngestInput{Source: f.Source, Refused: st.Refused}
	if in := f.Input; in.Kind == ingest.InputDirectory {
		out.Directory = &wire.IngestDirectory{
			Node: f.intake.cfg.Node, Path: in.Path, Pattern: in.Glob, Done: in.Done, Subfolders: in.Subfolders,
		}
		if in.Target != "" {
			out.Directory.Format = wire.DirectoryData
		}
	} else {
		out.Queue = &wire.IngestQueue{Kind: wire.QueueKind(in.Kind), Cluster: in.Cluster, Key: in.Key, Group: in.Group}
	}
	var skipped []wire.IngestSkipped
	for _, s := range st.Skipped {
		skipped = append(skipped, wire.IngestSkipped(s))
	}
	if skipped != nil {
		out.Skipped = &skipped
	}
	if st.Refusal != nil {
		out.Refusal = st.Refusal.Error()
	}
	if st.Trouble == nil {
		_, st.Trouble = f.intake.Route(f.Source)
	}
	if st.Trouble != nil {
		out.Trouble = st.Trouble.Error()
	}
	return out
}

// queues looks up the cluster's connection on each use, because it may have been replaced.
type queues struct {
	*Intake
	name wire.ClusterName
}

var _ ingest.Queues = queues{}

func (q queues) Redis(ctx context.Context) (*redis.Client, error) {
	cluster, err := q.Cluster(q.cfg.View(), q.name)
	if err != nil {
		return nil, err
	}
	return cluster.Redis(ctx)
}
