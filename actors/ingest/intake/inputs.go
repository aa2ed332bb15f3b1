package intake

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/actors/ingest"
	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// input is one place that this node fetches frames from.
type input struct {
	source wire.SourceID
	ingest.Input
}

// Fetch runs a Fetcher for each input of this node until ctx ends, and waits for them. A
// queue belongs to the owner of its cluster, and a directory to the node that it names; for
// cameras, see View.CameraNode. A Fetcher that panics is restarted after a pause.
func (i *Intake) Fetch(ctx context.Context, service *ingest.Service) {
	var work sync.WaitGroup
	defer work.Wait()
	running := map[input]context.CancelFunc{}
	for {
		v := i.cfg.View()
		wanted := i.inputs(v)
		for in, stop := range running {
			if !wanted[in] {
				stop()
				delete(running, in)
			}
		}
		for in := range wanted {
			if running[in] != nil {
				continue
			}
			own, stop := context.WithCancel(ctx)
			running[in] = stop
			work.Go(func() { i.supervise(own, service, in) })
		}
		if v.Changed(ctx) != nil {
			for _, stop := range running {
				stop()
			}
			return
		}
	}
}

// inputs returns the inputs of this node. During a change of owner, two nodes briefly read
// the same queue; duplicates are stored once.
func (i *Intake) inputs(v *state.View) map[input]bool {
	all := map[input]bool{}
	for _, row := range v.Ingestions() {
		if q := row.Queue; q != nil {
			if c, found := v.Cluster(q.Cluster); found && c.Status.Owner == i.cfg.Node {
				all[input{row.Source, ingest.Input{Kind: ingest.InputKind(q.Kind), Cluster: q.Cluster, Key: q.Key, Group: q.Group}}] = true
			}
		}
		if v.CameraNode(row) == i.cfg.Node {
			all[input{row.Source, i.cameraInput(v, row)}] = true
		}
		if d := row.Directory; d != nil && d.Node == i.cfg.Node {
			in := ingest.Input{Kind: ingest.InputDirectory, Path: d.Path, Glob: d.Pattern, Subfolders: d.Subfolders, After: ingest.AfterDelete}
			if d.Format == wire.DirectoryData {
				in.Target = row.Target
			}
			if d.Done != "" {
				in.After, in.Done = ingest.AfterMove, d.Done
			}
			all[input{row.Source, in}] = true
		}
	}
	return all
}

// crashPause is the delay before a crashed Fetcher restarts.
const crashPause = 5 * time.Second

func (i *Intake) supervise(ctx context.Context, service *ingest.Service, in input) {
	log := i.cfg.Logger.With("source", in.source, "input", in.Kind)
	f := &ingest.Fetcher{Service: service, Source: in.source, Input: in.Input, Recorder: i.cfg.Recorder, Consumers: i.cfg.Consumers}
	if in.Cluster != "" {
		f.Queues = queues{i, in.Cluster}
	}
	if in.Target != "" {
		f.Store = i.cfg.Objects(in.Target)
		f.LinkFolders = func() []string { return i.cfg.View().LinkFolders(in.Target) }
		f.Expiry = func() wire.ExpiryRules { return i.cfg.View().ExpiryRules(in.Target) }
	}
	i.mu.Lock()
	i.fetchers[f] = true
	i.mu.Unlock()
	defer func() {
		i.mu.Lock()
		defer i.mu.Unlock()
		delete(i.fetchers, f)
	}()
	log.Info("input started")
	defer log.Info("input stopped")
	fetch := f.Run
	if in.Kind == ingest.InputCamera && !in.Camera.Pinned {
		fetch = func(ctx context.Context) { i.runMovable(ctx, f) }
	}
	task.Repeat(ctx, crashPause, fetch, func(p *task.Panic) { log.Error("input crashed; restarting", "in", crashPause, "panic", p) })
}

// Inputs returns the status of this node's inputs, sorted by source.
func (i *Intake) Inputs() []wire.IngestInput {
	i.mu.Lock()
	defer i.mu.Unlock()
	all := []wire.IngestInput{}
	for f := range i.fetchers {
		all = append(all, i.inputStatus(f))
	}
	slices.SortFunc(all, func(a, b wire.IngestInput) int {
		if c := strings.Compare(string(a.Source), string(b.Source)); c != 0 || a.Queue != nil == (b.Queue != nil) {
			return c
		} else if a.Queue != nil {
			return -1
		}
		return 1
	})
	return all
}

// inputStatus reports the state of one input. A source without a target is reported even
// before its first frame arrives.
func (i *Intake) inputStatus(f *ingest.Fetcher) wire.IngestInput {
	st := f.Status()
	out := wire.IngestInput{Source: f.Source, Refused: st.Refused}
	if in := f.Input; in.Kind == ingest.InputDirectory {
		out.Directory = &wire.IngestDirectory{Node: i.cfg.Node, Path: in.Path, Pattern: in.Glob, Done: in.Done, Subfolders: in.Subfolders}
		if in.Target != "" {
			out.Directory.Format = wire.DirectoryData
		}
	} else if in.Kind == ingest.InputCamera {
		out.Camera = &st.Camera
		out.Camera.URL, out.Camera.Node, out.Camera.State = in.Camera.Address.String(), i.cfg.Node, cmp.Or(st.Camera.State, wire.CameraConnecting)
		out.Camera.RawBytes = rawBytes(cmp.Or(in.Camera.Sizes, st.Camera.Size))
		out.Camera.ModifyIndex = i.settingsIndex(f)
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
	if st.Trouble == nil && !f.Input.Camera.Record.Only { // such a camera has no frames to route
		_, st.Trouble = i.Route(f.Source)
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
