package clusterpool

import (
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/memory/redismaster"
)

// Groups returns the consumer groups of a cluster. It uses the cluster's connections.
func Groups(c *frames.Cluster) groupstore.Store { return groupstore.On((*redismaster.Client)(c)) }
