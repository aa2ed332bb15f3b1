// Package serverid checks that a new connection has reached a server of the intended instance.
//
// An address proves nothing: instances on one machine inherit each other's ports, and share a password.
// But an agent keeps each server's files in a directory with the instance's name, and the server reports
// that path. This holds for the servers of all releases, so they need no restart and no mark in their data.
//
// A host name proves nothing either: DNS may still give a deleted pod's address when another pod has it.
// So pods mount their files at such a path too; see PodDir. A server with any other path passes.
package serverid

import (
	"errors"
	"fmt"
	"regexp"

	"github.com/framedb/framedb/client/wire"
)

// ErrForeign is returned when a server belongs to another instance.
var ErrForeign = errors.New("the address now belongs to another instance")

// The paths that deploy/process uses in an agent's directories.
var (
	memberConfig   = regexp.MustCompile(`(?m)^config_file:.*/process/([^/\n]+)/\d+/(?:redis|sentinel)\.conf\r$`)
	instanceData   = regexp.MustCompile(`/storage/([^/]+)/data/?$`)
	bucketDatabase = regexp.MustCompile(`/([^/]+)\.([^/.]+)/database/data/?$`)
)

// PodDir returns the directory from which a cluster's servers read their configuration in a pod.
// It has the form of deploy/process, so that the clients of earlier releases check it too.
func PodDir(cluster wire.ClusterName) string { return "/process/" + string(cluster) + "/0" }

// CheckRedis checks the reply of a Redis or a Sentinel to INFO server. An empty name accepts any server.
//
// Errors: ErrForeign.
func CheckRedis(info string, want wire.ClusterName) error {
	found := memberConfig.FindStringSubmatch(info)
	if found == nil || want == "" || found[1] == string(want) {
		return nil
	}
	return fmt.Errorf("%w: cluster %q", ErrForeign, found[1])
}

// CheckDatabase checks a database's @@datadir. identity is that of the wanted bucket, and empty for another instance.
//
// Errors: ErrForeign.
func CheckDatabase(datadir string, want wire.FrameDBID, identity string) error {
	if found := instanceData.FindStringSubmatch(datadir); found != nil && found[1] != string(want) {
		return fmt.Errorf("%w: %q", ErrForeign, found[1])
	}
	if found := bucketDatabase.FindStringSubmatch(datadir); found != nil && found[2] != identity {
		return fmt.Errorf("%w: bucket %q", ErrForeign, found[1])
	}
	return nil
}
