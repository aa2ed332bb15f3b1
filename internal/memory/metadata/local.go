package metadata

import (
	"bytes"

	"github.com/framedb/framedb/client/wire"
)

// LocalField is the name of Fields.Local in a mapping's metadata.
const LocalField = "local_source"

// NotReplicated is the error for a write to a local source that waits for replicas.
func NotReplicated(source wire.SourceID) error {
	return wire.Errorf(wire.CodeConflict,
		"source %s is local, so replicas never get its pixels: do not wait for replicas, or run: framedb source metadata %[1]s --local=false", source)
}

// CheckLocal returns an ErrConflict if a local source cannot be on a cluster with this spec,
// because the cluster promises that frames outlast an agent or a node.
func CheckLocal(source wire.SourceID, cluster wire.ClusterName, spec *wire.ClusterSpec) error {
	setting := "backup"
	if spec.AcrossNodes {
		setting = "across_nodes"
	} else if !spec.Backup {
		return nil
	}
	return wire.Errorf(wire.CodeConflict, "the local source %s cannot be on cluster %s with %s, because its pixels are only in one agent's memory: "+
		"use another cluster, or do without --local (framedb source metadata %[1]s --local=false)", source, cluster, setting)
}

// IsLocal is Parse(text).Local, and quicker for the metadata of other sources.
func IsLocal(text []byte) bool {
	return bytes.Contains(text, []byte(LocalField)) && Parse(text).Local
}
