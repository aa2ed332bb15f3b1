package frameapi

import (
	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
)

// withNamedCluster applies ?cluster=, with which a client reaches the frames that a moved source
// has left behind. The cluster must be on the mapping's node tag, because the counts on another
// tag belong to other readers.
func (s *Service) withNamedCluster(c *gin.Context, to destination) (destination, error) {
	q, err := web.QueryOf(c)
	name := wire.ClusterName(q.Get("cluster"))
	if err != nil || name == "" {
		return to, err
	}

	v := s.cfg.Store.View()
	if cluster, found := v.Cluster(name); !found || cluster.NodeTag != to.mapping.NodeTag {
		return to, wire.InField("cluster", wire.Errorf(wire.CodeNotFound,
			"node tag %q has no cluster %.100q: give a cluster that the source has left, or leave it out", to.mapping.NodeTag, name))
	}

	mapping := *to.mapping
	mapping.Cluster = name
	client, err := s.cfg.Clusters.Get(v, name)
	return destination{to.source, &mapping, client}, err
}
