package control

import (
	"cmp"
	"slices"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/raftstore/state"
)

// CheckOriginPath is the route of CheckOrigin.
const CheckOriginPath = "/v1/origins/check"

// CreateLink links a folder of a bucket or of a set. It creates a missing bucket on the link's node, and
// then waits like CreateStorage. A refused request creates nothing.
func (s *Service) CreateLink(c *gin.Context, name wire.FrameDBID, spec wire.LinkSpec) (result wire.CreatedLinks, err error) {
	if s.cfg.Buckets == nil {
		return result, NoOrigins()
	}

	members, err := s.BucketsNamed(c, name)
	if err != nil && wire.CodeOf(err) != wire.CodeNotFound {
		return result, err
	}

	cmd, err := s.planLink(c, name, members, spec)
	if err != nil {
		return result, err
	}

	var unready error // the link is made all the same, like any change whose wait runs out
	if len(members) == 0 {
		created, err := s.CreateBuckets(c, wire.CreateBucket{Name: name, Node: cmd.Spec.Node})
		if err != nil && (wire.CodeOf(err) != wire.CodeTimeout || len(created.Buckets) == 0) {
			return result, err
		}
		result.NewBucket, unready = &created.Buckets[0], err
	}

	rows, index, err := Propose[[]wire.PersistentInstance](s, c, cmd)
	if err != nil {
		return result, err
	}
	s.cfg.Buckets.Links().Nudge()

	for _, row := range rows {
		i := slices.IndexFunc(row.Links, func(l wire.Link) bool { return l.Folder == cmd.Spec.Folder })
		result.Links = append(result.Links, wire.LinkStatus{Bucket: row.ID, Link: row.Links[i]})
	}

	if former := sharedLinkOf(members, cmd.Spec.Folder); former != nil && result.Links[0].ModifyIndex > former.ModifyIndex {
		err = s.overruleTakeover(c.Request.Context(), name, former, cmd, index)
	}
	return result, cmp.Or(err, unready)
}

// NoOrigins is the error of an agent that cannot link anything.
func NoOrigins() error {
	return wire.InField("origin", wire.Errorf(wire.CodeInvalidArgument, "this server has no origins: ask an agent"))
}

// planLink completes and checks a link. members is empty if the bucket does not exist yet.
func (s *Service) planLink(c *gin.Context, name wire.FrameDBID, members []*wire.PersistentInstance, spec wire.LinkSpec) (state.PutLink, error) {
	spec.ApplyDefaults()
	if spec.Exclude == nil {
		spec.Exclude = formerExcludes(members, spec.Folder)
	} else if len(spec.Exclude) == 0 {
		spec.Exclude = nil
	}

	isSet := len(members) > 0 && members[0].ID != name
	if _, _, isS3 := spec.S3(); !isS3 && !isSet {
		spec.Node = cmp.Or(spec.Node, s.defaultNodeOfLink(members))
	}

	cmd := state.PutLink{Bucket: name, Spec: spec}
	if err := s.cfg.Store.View().CheckLink(name, spec); err != nil {
		return cmd, err
	}
	planDefaultExcludes(&cmd, members)

	nodes := []wire.NodeName{cmp.Or(spec.Node, s.cfg.Node)}
	if isSet {
		nodes = nil
		for _, member := range members {
			nodes = append(nodes, member.Bodies.Node)
		}
	}
	if s.IsGranted(c) && slices.Contains(nodes, s.cfg.Node) {
		cmd.GrantedBy = s.cfg.Node
	}

	if err := s.checkOriginOnAny(c, nodes, spec); err != nil {
		return cmd, err
	}
	if err := s.checkOriginOfSet(c, nodes, spec); err != nil {
		return cmd, err
	}
	for _, member := range members {
		if err := s.checkFolderIsFree(c, member, spec.Folder); err != nil {
			return cmd, err
		}
	}
	return cmd, nil
}

// formerExcludes returns what any member's link of a folder excludes.
func formerExcludes(members []*wire.PersistentInstance, folder string) (patterns []string) {
	for _, member := range members {
		for _, link := range member.Links {
			for _, pattern := range link.Exclude {
				if link.Folder == folder && !slices.Contains(patterns, pattern) {
					patterns = append(patterns, pattern)
				}
			}
		}
	}
	return patterns
}

// defaultNodeOfLink returns the node of this agent, whose user has typed the path. A member of a set
// stands for its own node.
func (s *Service) defaultNodeOfLink(members []*wire.PersistentInstance) wire.NodeName {
	if len(members) == 1 && members[0].Bodies.Set != "" {
		return members[0].Bodies.Node
	}
	return s.cfg.Node
}

// IsGranted reports whether the caller is the agent's own user, and may link any directory.
func (s *Service) IsGranted(c *gin.Context) bool {
	return s.cfg.Buckets.Links().Grants() && web.Trusted(c.Request)
}

// CheckOrigin makes sure that this agent may and can read the origin of a new link.
func (s *Service) CheckOrigin(c *gin.Context, spec wire.LinkSpec) error {
	if s.cfg.Buckets == nil {
		return NoOrigins()
	}

	spec.ApplyDefaults()
	if err := spec.Validate(); err != nil {
		return err
	}
	return s.cfg.Buckets.Links().Check(c.Request.Context(), spec, s.IsGranted(c))
}

// checkOriginOnAny succeeds if one of the nodes can read the origin. The other members of a set may get it later.
func (s *Service) checkOriginOnAny(c *gin.Context, nodes []wire.NodeName, spec wire.LinkSpec) (first error) {
	if i := slices.Index(nodes, s.cfg.Node); i > 0 {
		nodes[0], nodes[i] = nodes[i], nodes[0]
	}

	for _, node := range nodes {
		var err error
		switch {
		case node == s.cfg.Node:
			err = s.CheckOrigin(c, spec)
		case s.Alive(node):
			err = s.forwardTo(c.Request, node, CheckOriginPath, spec, &struct{}{})
		default:
			err = wire.InField("node", wire.Errorf(wire.CodeNoLiveNode, "node %q is unknown or down: framedb node list shows the nodes", node))
		}

		if err == nil {
			return nil
		}
		first = cmp.Or(first, err)
	}
	return first
}

// checkFolderIsFree refuses a new link that would hide objects. It skips a bucket that is being created.
func (s *Service) checkFolderIsFree(c *gin.Context, p *wire.PersistentInstance, folder string) error {
	isLinked := slices.ContainsFunc(p.Links, func(l wire.Link) bool { return l.Folder == folder })
	if isLinked || p.Status.Phase == wire.PhaseCreating || p.Status.Phase == wire.PhaseRemoving {
		return nil
	}
	if !findings.Answers(p) {
		return wire.Errorf(wire.CodeUnavailable, "bucket %s must be ready, so that the link hides no object: framedb status shows why it is not", p.ID)
	}

	ctx := c.Request.Context()
	return s.cfg.Buckets.Catalog(ctx, p.ID, func(catalog bodies.Catalog) error {
		first, err := catalog.List(ctx, folder, "", 1)
		if err != nil || len(first) == 0 {
			return err
		}

		return wire.InField("folder", wire.Errorf(wire.CodeConflict,
			"%q has objects, such as %q, which a link would hide: give another folder, or first delete them", string(p.ID)+"/"+folder, first[0].Key))
	})
}

// RemoveLink removes the link of a folder from a bucket or a set. It changes nothing in the origin.
func (s *Service) RemoveLink(c *gin.Context, name wire.FrameDBID, folder string) ([]wire.LinkStatus, error) {
	if _, err := s.BucketsNamed(c, name); err != nil {
		return nil, err
	}

	spec := wire.LinkSpec{Folder: folder}
	spec.ApplyDefaults()
	cmd := state.RemoveLink{Bucket: name, Folder: spec.Folder}
	removed, index, err := Propose[[]wire.LinkStatus](s, c, cmd)
	if err == nil && removed[0].Shared {
		err = s.overruleTakeover(c.Request.Context(), name, &removed[0].Link, cmd, index)
	}
	if s.cfg.Buckets != nil {
		s.cfg.Buckets.Links().Nudge()
	}
	return removed, err
}

// AddLinkStates asks a bucket what its links' nodes have last seen.
func (s *Service) AddLinkStates(c *gin.Context, b *wire.Bucket) {
	if len(b.Links) == 0 || s.cfg.Buckets == nil {
		return
	}

	reason := b.Unreachable
	if reason == "" {
		statuses, err := s.cfg.Buckets.Links().Statuses(c.Request.Context(), b.ID, "")
		if err == nil {
			b.Links = statuses
		} else {
			reason = wire.AsError(err).Message
		}
	}

	for i := range b.Links {
		switch link := &b.Links[i]; {
		case reason != "":
			link.State, link.Reason = wire.LinkUnavailable, "its bucket does not answer: "+reason
		case link.Shared && !s.Alive(link.Node):
			link.State, link.Reason = wire.LinkUnavailable, "node "+string(link.Node)+" is down, and no node with the mount has taken over yet"
		case link.Node != "" && !s.Alive(link.Node):
			link.State, link.Reason = wire.LinkUnavailable, "node "+string(link.Node)+" is down"
		}
	}
}
