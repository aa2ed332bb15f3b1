package demo

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/metadata"
)

const (
	createWait  = 2 * time.Minute
	removeWait  = time.Minute
	cleanUpWait = 15 * time.Second
)

// environment is the cluster and the mapping of a run, and records which of them the run
// created.
type environment struct {
	client         *client.Client
	opts           Options
	tag            wire.NodeTag
	createdCluster bool
	createdMapping bool
	complete       bool // both the cluster and the mapping exist
}

// setUp finds or creates the cluster and the mapping. Call tearDown even after an error.
func setUp(ctx context.Context, c *client.Client, o Options) (*environment, error) {
	s := &environment{client: c, opts: o, tag: o.NodeTag}
	if err := s.cluster(ctx); err != nil {
		return s, err
	}
	err := s.mapping(ctx)
	s.complete = err == nil
	return s, err
}

func (s *environment) cluster(ctx context.Context) error {
	cluster, err := s.client.Cluster(ctx, s.opts.Cluster)
	switch {
	case errors.Is(err, wire.ErrNotFound):
		cluster, err = s.createCluster(ctx)
	case err == nil && cluster.Status.Phase == wire.PhaseCreating:
		cluster, err = s.client.UpdateCluster(ctx, cluster.Name, wire.UpdateCluster{Replicas: &cluster.Replicas}, createWait)
	}
	if err != nil {
		return fmt.Errorf("cluster %s: %w", s.opts.Cluster, err)
	}
	if s.tag = cluster.NodeTag; s.opts.NodeTag != "" && s.tag != s.opts.NodeTag {
		return wire.Errorf(wire.CodeConflict, "cluster %s is on node tag %s, not %s", cluster.Name, s.tag, s.opts.NodeTag)
	}
	if phase := cluster.Status.Phase; phase != wire.PhaseReady && phase != wire.PhaseDegraded {
		return wire.Errorf(wire.CodeUnavailable, "cluster %s is %s after %v: %s", cluster.Name, phase, createWait, cluster.Status.Reason)
	}
	return nil
}

func (s *environment) createCluster(ctx context.Context) (wire.Cluster, error) {
	if s.tag == "" {
		tag, err := s.ownTag(ctx)
		if err != nil {
			return wire.Cluster{}, err
		}
		s.tag = tag
	}
	s.opts.Note(fmt.Sprintf("creating cluster %s on %s, members: %d", s.opts.Cluster, s.tag, s.opts.Replicas))
	spec := wire.ClusterSpec{NodeTag: s.tag, Replicas: s.opts.Replicas, Quorum: max(s.opts.Replicas, 0)/2 + 1}
	cluster, err := s.client.CreateCluster(ctx, wire.CreateCluster{Name: s.opts.Cluster, ClusterSpec: spec}, createWait)
	s.createdCluster = err == nil || errors.Is(err, wire.ErrOutcomeUnknown)
	return cluster, err
}

// ownTag returns the first tag of the agent's node.
func (s *environment) ownTag(ctx context.Context) (wire.NodeTag, error) {
	status, err := s.client.Status(ctx)
	if err != nil {
		return "", err
	}
	for _, m := range status.Members {
		if m.Name == status.Node && len(m.Tags) > 0 {
			return m.Tags[0], nil
		}
	}
	return "", wire.Errorf(wire.CodeInvalidArgument, "node %s has no tag: give --node-tag", status.Node)
}

// groupsOnlyMetadata is the metadata of a source that only consumer groups read.
var groupsOnlyMetadata = json.RawMessage(`{"groups":true,"ref_count":1}`)

// mapping maps the source to the cluster for consumer groups, or reuses an equivalent
// mapping.
func (s *environment) mapping(ctx context.Context) error {
	source, cluster := s.opts.Source, s.opts.Cluster
	found, err := s.client.Source(ctx, source)
	if errors.Is(err, wire.ErrNotFound) {
		_, err = s.client.CreateMapping(ctx, source, wire.CreateMapping{NodeTag: s.tag, Cluster: cluster, Metadata: groupsOnlyMetadata})
		if s.createdMapping = err == nil; s.createdMapping {
			// A follower may respond before it has applied the mapping. Reading it back waits
			// for that, so that the demo's other clients find it too.
			_, err = s.client.Source(ctx, source)
		}
		return err
	}
	if err != nil {
		return err
	}
	for _, r := range found.Routes {
		if r.NodeTag != s.tag || r.Cluster != cluster || !isGroupsOnly(r.Metadata) {
			return wire.Errorf(wire.CodeConflict, "source %s is already in use: give another --source, or run %s source unmap %s --node-tag %s",
				source, s.opts.Command, source, r.NodeTag)
		}
	}
	return s.idleGroups(ctx)
}

// idleGroups returns an error if another group of the source has no consumer. The run's
// frames would wait for that group and be left over.
func (s *environment) idleGroups(ctx context.Context) error {
	list, err := s.client.Groups(ctx, s.opts.Cluster)
	if err != nil {
		return err
	}
	for _, g := range list.Groups {
		reads := slices.ContainsFunc(g.Sources, func(f wire.GroupSource) bool { return f.Source == s.opts.Source })
		if reads && len(g.Consumers) == 0 && g.Permanent {
			return wire.Errorf(wire.CodeConflict, "frames of source %s would wait for the permanent group %s, which has no consumer: give another --source", s.opts.Source, g.Name)
		}
		if reads && len(g.Consumers) == 0 && !slices.Contains(groups[:], g.Name) {
			return wire.Errorf(wire.CodeConflict, "frames of source %s would wait for group %s, which has no consumer and ends in %v: give another --source",
				s.opts.Source, g.Name, (time.Duration(g.EndsIn) * time.Millisecond).Round(time.Second))
		}
	}
	return nil
}

// isGroupsOnly reports whether the metadata lets a frame be deleted as soon as all consumer
// groups are done with it.
func isGroupsOnly(text json.RawMessage) bool {
	m := metadata.Parse(text)
	return m.Err() == nil && m.Groups && len(m.Sizes) == 0 && m.RefCount == 1
}

// tearDown removes what the run created, even if ctx has ended. With Keep it only prints a
// note.
func (s *environment) tearDown(ctx context.Context) error {
	if s.opts.Keep {
		if s.complete {
			s.reportKept()
		}
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), removeWait+cleanUpWait)
	defer cancel()
	var errs []error
	if s.createdMapping {
		_, err := s.client.RemoveMapping(ctx, s.opts.Source, s.tag)
		errs = append(errs, err)
	}
	if s.createdCluster {
		s.opts.Note("removing cluster " + string(s.opts.Cluster))
		_, err := s.client.RemoveCluster(ctx, s.opts.Cluster, removeWait)
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// reportKept prints the commands that remove exactly what this run created.
func (s *environment) reportKept() {
	var commands []string
	if s.createdMapping {
		commands = append(commands, fmt.Sprintf("%s source unmap %s --node-tag %s", s.opts.Command, s.opts.Source, s.tag))
	}
	if s.createdCluster {
		commands = append(commands, fmt.Sprintf("%s cluster remove %s", s.opts.Command, s.opts.Cluster))
	}
	note := fmt.Sprintf("cluster %s and source %s stay", s.opts.Cluster, s.opts.Source)
	if len(commands) > 0 {
		note += "; to remove what the demo created: " + strings.Join(commands, " && ")
	}
	s.opts.Note(note)
}
