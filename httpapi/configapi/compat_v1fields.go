package configapi

import (
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
)

// A route of the first FrameDB ignores unknown fields, except those of its counterpart in /v1. A caller
// who sends one of those expects an effect.

// CreateClusterFields returns the fields that the routes which create a cluster must not ignore.
func CreateClusterFields() web.Refused { return web.FieldsOf[wire.CreateCluster]("POST /v1/clusters") }

// UpdateClusterFields is the same for the routes that change a cluster.
func UpdateClusterFields() web.Refused {
	return web.FieldsOf[wire.UpdateCluster]("PATCH /v1/clusters/NAME")
}

// CreateStorageFields is the same for the route that creates a persistent instance.
func CreateStorageFields() web.Refused { return web.FieldsOf[wire.CreateStorage]("POST /v1/storage") }

// UpdateStorageFields is the same for the route that changes a persistent instance.
func UpdateStorageFields() web.Refused {
	return web.FieldsOf[wire.UpdateStorage]("PATCH /v1/storage/ID")
}
