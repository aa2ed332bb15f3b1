package manifest

import (
	"context"
	"fmt"
	"strings"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
)

// Kind is a kind of entry, named as its command.
type Kind string

const (
	KindCluster   Kind = "cluster"
	KindStorage   Kind = "storage"
	KindBucket    Kind = "bucket"
	KindLink      Kind = "link" // of a bucket
	KindMapping   Kind = "mapping"
	KindIngestion Kind = "ingestion"
	KindGroup     Kind = "group"
	KindRecording Kind = "recording" // of a stage
)

// Action is what a change does.
type Action string

const (
	Create Action = "create"
	Update Action = "update"
	Remove Action = "remove"
)

// Change creates, updates or removes one entry.
type Change struct {
	Action Action `json:"action"`
	Kind   Kind   `json:"kind"`
	// Name is "<source>/<node tag>" for a mapping, and "<bucket>/<folder>" for a link.
	Name string `json:"name"`
	// Fields are those that an update changes.
	Fields []string `json:"fields,omitempty"`
	// Values are the old and new values within those fields.
	Values []Value `json:"values,omitempty"`
	// DeletesData is set if frames, recordings, objects or backups are lost, and Losses says
	// how many. Both are complete only after [Plan.Measure].
	DeletesData bool   `json:"deletes_data,omitempty"`
	Losses      []Loss `json:"losses,omitempty"`

	run    request
	risks  []risk
	places wire.SourceID // set if the change creates a placed mapping
}

type request func(context.Context, *client.Client) error

func (c Change) String() string {
	s := fmt.Sprintf("%s %s %s", c.Action, c.Kind, c.Name)
	if len(c.Fields) > 0 {
		s += ": " + strings.Join(c.Fields, ", ")
	}
	if c.DeletesData {
		s += " (deletes data)"
	}
	return s
}

// Plan lists the changes that make a deployment match a manifest.
type Plan struct {
	// Changes are ordered so that each finds what it refers to. Removals come last, but for those of links.
	Changes []Change
	// Unchanged counts the entries that match already.
	Unchanged int
	// Notes tell the user what is accepted but may not be intended.
	Notes []string

	live *Deployment
}

// maxProblems bounds the problems that one error lists.
const maxProblems = 50

// planner holds the state of NewPlan.
type planner struct {
	Plan
	file     *Manifest
	problems []string
	declared map[entryID]bool
	// clusters and storage are those that exist after the plan.
	clusters map[wire.ClusterName]*wire.Cluster
	storage  map[wire.FrameDBID]bool
	// sets are the sets of buckets that have a member after the plan.
	sets map[wire.FrameDBID]bool
	// existing holds the clusters and persistent instances that exist now, with their phases.
	existing map[entryID]wire.Phase
}

type entryID struct {
	kind Kind
	name string
}

// entry is an entry with its position in the file.
type entry struct {
	entryID
	list  string
	index int
}

// NewPlan compares a manifest with a deployment. With prune, it also removes what the
// manifest omits.
//
// It returns an ErrInvalidArgument that lists the bad entries with their lines, or an ErrConflict
// if a group that it would remove has consumers.
func NewPlan(m *Manifest, d *Deployment, prune bool) (*Plan, error) {
	p := &planner{Plan: Plan{live: d}, file: m, declared: map[entryID]bool{}, existing: map[entryID]wire.Phase{},
		clusters: map[wire.ClusterName]*wire.Cluster{}, storage: map[wire.FrameDBID]bool{}, sets: map[wire.FrameDBID]bool{}}
	for i, c := range d.clusters {
		p.existing[entryID{KindCluster, string(c.Name)}] = c.Status.Phase
		if !prune && c.Status.Phase != wire.PhaseRemoving {
			p.clusters[c.Name] = &d.clusters[i]
		}
	}
	for _, s := range d.storage {
		p.existing[entryID{kindOf(&s), string(s.ID)}] = s.Status.Phase
		if s.Bodies != nil && s.Bodies.Set != "" {
			p.existing[entryID{KindBucket, string(s.Bodies.Set)}] = s.Status.Phase
		}
		p.storage[s.ID] = !prune && s.Status.Phase != wire.PhaseRemoving
		if p.storage[s.ID] {
			p.noteSet(s.Bodies)
		}
	}
	p.planClusters()
	p.planStorage()
	p.planBuckets()
	p.planLinks(prune)
	p.planRecordedStages()
	p.planGroups() // before the mappings, so that a group gets a new source's first frame
	p.planMappings()
	p.planIngestions()
	if len(p.problems) == 0 {
		p.checkRoom()
	}
	if n := len(p.problems); n > 0 {
		if n > maxProblems {
			p.problems = append(p.problems[:maxProblems], fmt.Sprintf("and %d more", n-maxProblems))
		}
		return nil, wire.Errorf(wire.CodeInvalidArgument, "nothing was changed:\n  %s", strings.Join(p.problems, "\n  "))
	}
	p.placeWithIngestions()
	if prune {
		if err := p.checkPrunedGroups(); err != nil {
			return nil, err
		}
		p.prune()
	}
	return &p.Plan, nil
}

// locate prefixes an error with the entry and the line of the error's field.
func (p *planner) locate(e entry, err error) string {
	line := p.file.document.Line(fmt.Sprintf("%s.%d.%s", e.list, e.index, wire.AsError(err).Field))
	return fmt.Sprintf("line %d: %s %.80q: %v", line, e.kind, e.name, err)
}

// check records the first error as a problem of the entry, and reports whether there is none.
func (p *planner) check(e entry, errs ...error) bool {
	for _, err := range errs {
		if err != nil {
			p.problems = append(p.problems, p.locate(e, err))
			return false
		}
	}
	return true
}

func (p *planner) note(e entry, err error) { p.Notes = append(p.Notes, p.locate(e, err)) }

// declare returns an error if the file has named the entry before.
func (p *planner) declare(e entry) error {
	if p.declared[e.entryID] {
		return wire.Errorf(wire.CodeInvalidArgument, "the file lists it twice: keep one entry")
	}
	p.declared[e.entryID] = true
	return nil
}

func (p *planner) create(e entry, risks []risk, run request) {
	p.Changes = append(p.Changes, Change{Action: Create, Kind: e.kind, Name: e.name, run: run, risks: risks})
}

// update adds a change if any values differ.
func (p *planner) update(e entry, values []Value, risks []risk, run request) {
	if len(values) == 0 {
		p.Unchanged++
		return
	}
	p.Changes = append(p.Changes, Change{Action: Update, Kind: e.kind, Name: e.name, Fields: fieldsOf(values), Values: values, run: run, risks: risks})
}

// checkPrunedGroups refuses what the agent would refuse only after the other changes.
func (p *planner) checkPrunedGroups() error {
	for _, g := range p.live.queues.Groups {
		if g.Permanent && len(g.Consumers) > 0 && !p.declared[entryID{KindGroup, string(g.Name)}] {
			return wire.Errorf(wire.CodeConflict, "nothing was changed: group %q has consumers: stop them first, or add it to groups", g.Name)
		}
	}
	return nil
}

// prune removes entries before those that they refer to.
func (p *planner) prune() {
	remove := func(kind Kind, name string, risks []risk, run request) {
		if id := (entryID{kind, name}); !p.declared[id] && p.existing[id] != wire.PhaseRemoving {
			p.Changes = append(p.Changes, Change{Action: Remove, Kind: kind, Name: name, DeletesData: kind != KindMapping && kind != KindIngestion && kind != KindRecording, run: run, risks: risks})
		}
	}
	for _, g := range p.live.groups { // first, because the agent refuses while a group has consumers
		remove(KindGroup, string(g.Name), []risk{groupRemoval(g)}, func(ctx context.Context, c *client.Client) error { return errorOf(c.RemoveGroup(ctx, g.Name)) })
	}
	for _, r := range p.live.recordedStages {
		remove(KindRecording, string(r.Stage), nil, func(ctx context.Context, c *client.Client) error { return errorOf(c.StopStageRecording(ctx, r.Stage)) })
	}
	for _, in := range p.live.ingestions {
		remove(KindIngestion, string(in.Source), ingestionRisks(in.Source, in.IngestionSpec, wire.IngestionSpec{}), func(ctx context.Context, c *client.Client) error { return errorOf(c.DeleteIngestion(ctx, in.Source)) })
	}
	for _, m := range p.live.mappings {
		remove(KindMapping, m.key(), mappingRisks(m, mapping{}), func(ctx context.Context, c *client.Client) error {
			return errorOf(c.RemoveMapping(ctx, m.Source, m.NodeTag))
		})
	}
	for _, s := range p.live.storage {
		var risks []risk
		if s.External == nil || s.Layout().IsBucket() { // the tables of an external database stay, but no files
			risks = []risk{instanceRemoval}
		}
		remove(kindOf(&s), string(s.ID), risks, func(ctx context.Context, c *client.Client) error { return errorOf(c.RemoveStorage(ctx, s.ID, 0)) })
	}
	for _, old := range p.live.clusters {
		remove(KindCluster, string(old.Name), []risk{instanceRemoval}, func(ctx context.Context, c *client.Client) error { return errorOf(c.RemoveCluster(ctx, old.Name, 0)) })
	}
}

func errorOf[T any](_ T, err error) error { return err }

func invalid(field, format string, args ...any) error {
	return wire.InField(field, wire.Errorf(wire.CodeInvalidArgument, format, args...))
}

// inField is wire.InField for an error that may be nil.
func inField(field string, err error) error {
	if err == nil {
		return nil
	}
	return wire.InField(field, err)
}

func indexBy[K comparable, T any](list []T, key func(T) K) map[K]T {
	index := make(map[K]T, len(list))
	for _, item := range list {
		index[key(item)] = item
	}
	return index
}
