package control

import (
	"net/http"
	"slices"
	"sync"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/lib/shell"
	"github.com/framedb/framedb/internal/persistent/links"
	"github.com/framedb/framedb/raftstore/state"
)

// FingerprintOrigin examines the directory of a link on this agent.
func (s *Service) FingerprintOrigin(c *gin.Context, spec wire.LinkSpec) (links.Fingerprint, error) {
	if s.cfg.Buckets == nil {
		return links.Fingerprint{}, NoOrigins()
	}

	spec.ApplyDefaults()
	if err := spec.Validate(); err != nil {
		return links.Fingerprint{}, err
	}
	return s.cfg.Buckets.Links().Fingerprint(c.Request.Context(), spec, s.IsGranted(c))
}

// nodesThatShare returns two nodes that see the same directory at a link's origin, or nil. It skips
// the nodes that cannot see it, because the members of a set may get their directory later.
func (s *Service) nodesThatShare(c *gin.Context, nodes []wire.NodeName, spec wire.LinkSpec) []wire.NodeName {
	if len(nodes) < 2 {
		return nil
	}

	nodes = slices.Sorted(slices.Values(nodes))
	seen := make([]links.Fingerprint, len(nodes))
	var asking sync.WaitGroup
	for i, node := range nodes {
		if node == s.cfg.Node {
			seen[i], _ = s.FingerprintOrigin(c, spec)
		} else if s.Alive(node) {
			asking.Go(func() {
				_ = s.forward(c.Request, node, http.MethodPost, CheckOriginPath+"?fingerprint=true", spec, &seen[i])
			})
		}
	}
	asking.Wait()

	for i := range seen {
		if first := slices.IndexFunc(seen[:i], seen[i].Matches); first >= 0 {
			return []wire.NodeName{nodes[first], nodes[i]}
		}
	}
	return nil
}

// checkOriginOfSet refuses a link that would show the same files in several members. nodes has those of the
// members, and one node for a single bucket.
func (s *Service) checkOriginOfSet(c *gin.Context, nodes []wire.NodeName, spec wire.LinkSpec) error {
	pair := s.nodesThatShare(c, nodes, spec)
	if pair == nil {
		return nil
	}

	spec.Shared = true
	return wire.InField("origin", wire.Errorf(wire.CodeInvalidArgument,
		"the nodes %s and %s see the same directory, so a job on the set would process each file several times. Link it in a single bucket: %s",
		pair[0], pair[1], findings.LinkCommand("BUCKET", spec)))
}

// checkInheritedLinks refuses new members of a set that would show the same files as another member.
func (s *Service) checkInheritedLinks(c *gin.Context, v *state.View, set wire.FrameDBID, missing []wire.CreateStorage) error {
	if len(missing) == 0 {
		return nil
	}

	var nodes []wire.NodeName
	for i := range missing {
		nodes = append(nodes, missing[i].Bodies.Node)
	}

	var inherited []wire.LinkSpec
	for _, member := range v.BucketsOf(set) {
		nodes = append(nodes, member.Bodies.Node)
		for _, link := range member.Links {
			isKnown := slices.ContainsFunc(inherited, func(spec wire.LinkSpec) bool { return spec.Folder == link.Folder })
			if link.OfSet && !isKnown {
				inherited = append(inherited, link.LinkSpec)
			}
		}
	}

	for _, spec := range inherited {
		if pair := s.nodesThatShare(c, nodes, spec); pair != nil {
			return wire.Errorf(wire.CodeConflict,
				"the nodes %s and %s see the same directory %q, so a job on the set would process each file several times. "+
					"Link it in a single bucket, and first run framedb bucket unlink %s",
				pair[0], pair[1], spec.Origin, shell.Quote(string(set)+"/"+spec.Folder))
		}
	}
	return nil
}
