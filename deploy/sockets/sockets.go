// Package sockets keeps the links in a socket directory by which applications
// find a master: <dir>/<node tag>.sock and <dir>/_<cluster>.sock lead to
// <dir>/<member>.sock.
package sockets

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/framedb/framedb/client/wire"
)

// MaxPath is the maximum length of a socket path: the size of sun_path in unix(7), less
// the terminating NUL.
const MaxPath = 107

const suffix = ".sock"

// clusterPrefix begins the name of a cluster's link. No tag or member begins with
// it. Persistent instances use it too, but never share a name with a cluster.
const clusterPrefix = "_"

// Path returns the path of a member's socket.
func Path(dir string, member wire.FrameDBID) string {
	return filepath.Join(dir, string(member)+suffix)
}

// CheckTag refuses a tag that cannot have a link in dir.
//
// Errors: ErrInvalidArgument (the tag is invalid, too long for a socket path, or spelled
// like a member's ID).
func CheckTag(dir string, tag wire.NodeTag) error {
	if err := tag.Validate(); err != nil {
		return wire.InField("node_tag", err)
	}
	if _, _, clash := wire.FrameDBID(tag).SplitMember(); clash {
		return wire.InField("node_tag", wire.Errorf(wire.CodeInvalidArgument, "%q would collide with the socket name of a member", tag))
	}
	if link := tagLink(dir, tag); len(link) > MaxPath {
		return wire.InField("node_tag", wire.Errorf(wire.CodeInvalidArgument, "%s has %d bytes: unix socket paths end at %d bytes, so choose a shorter socket_dir or tag", link, len(link), MaxPath))
	}
	return nil
}

// Link atomically points the tag's link at the member's socket, or removes the link if
// member is empty. The link is relative, so it also works where the directory is mounted
// under another path. Calls for one directory must not overlap.
//
// Errors: those of CheckTag, ErrConflict (another file has that name), ErrDiskFull.
func Link(dir string, tag wire.NodeTag, member wire.FrameDBID) error {
	if err := CheckTag(dir, tag); err != nil {
		return err
	}
	return setLink(tagLink(dir, tag), member)
}

// LinkCluster is Link for a cluster's own socket.
func LinkCluster(dir string, cluster wire.ClusterName, member wire.FrameDBID) error {
	return setLink(filepath.Join(dir, clusterPrefix+string(cluster)+suffix), member)
}

func setLink(link string, member wire.FrameDBID) error {
	if err := mayReplace(link); err != nil {
		return err
	}
	if member == "" {
		return Remove(link)
	}
	if err := member.Validate(); err != nil {
		return wire.InField("framedb_id", err)
	}
	return replaceLink(link, string(member)+suffix)
}

// Links returns the tags that have a link, each with the member that it leads to.
func Links(dir string) (map[wire.NodeTag]wire.FrameDBID, error) {
	all, err := allLinks(dir)
	tags := map[wire.NodeTag]wire.FrameDBID{}
	for name, member := range all {
		if !strings.HasPrefix(name, clusterPrefix) {
			tags[wire.NodeTag(name)] = member
		}
	}
	return tags, err
}

// LinkedClusters returns the clusters that have a link to one of their members.
func LinkedClusters(dir string) (clusters []wire.ClusterName, err error) {
	all, err := allLinks(dir)
	for name, member := range all {
		if cluster, _, ok := member.SplitMember(); ok && name == clusterPrefix+string(cluster) {
			clusters = append(clusters, cluster)
		}
	}
	return clusters, err
}

// allLinks returns the links by file name, without the suffix.
func allLinks(dir string) (map[string]wire.FrameDBID, error) {
	links := map[string]wire.FrameDBID{}
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("list the sockets: %w", err)
	}
	for _, e := range entries {
		name, isSock := strings.CutSuffix(e.Name(), suffix)
		if e.Type()&fs.ModeSymlink == 0 || !isSock {
			continue
		}
		target, err := os.Readlink(filepath.Join(dir, e.Name()))
		if member, isSock := strings.CutSuffix(target, suffix); err == nil && isSock {
			links[name] = wire.FrameDBID(member)
		}
	}
	return links, nil
}

// Unlink removes all links to a member's socket.
func Unlink(dir string, member wire.FrameDBID) error {
	links, err := allLinks(dir)
	if err != nil {
		return err
	}
	for name, target := range links {
		if target != member {
			continue
		}
		if err := Remove(filepath.Join(dir, name+suffix)); err != nil {
			return err
		}
	}
	return nil
}

// Remove removes a file if it exists.
func Remove(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func tagLink(dir string, tag wire.NodeTag) string { return filepath.Join(dir, string(tag)+suffix) }

// mayReplace returns an error if the path exists and is not a link. It could be another
// socket, such as the agent's.
func mayReplace(link string) error {
	info, err := os.Lstat(link)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return fmt.Errorf("inspect %s: %w", link, err)
	case info.Mode()&fs.ModeSymlink == 0:
		return wire.Errorf(wire.CodeConflict, "%s exists and is not a link: move it away, use another name, or set another socket_dir", link)
	}
	return nil
}

func replaceLink(link, target string) error {
	if now, err := os.Readlink(link); err == nil && now == target {
		return nil
	}
	fresh := link + ".new"
	if err := Remove(fresh); err != nil {
		return err
	}
	if err := os.Symlink(target, fresh); err != nil {
		return linkError(fresh, err)
	}
	if err := os.Rename(fresh, link); err != nil {
		os.Remove(fresh)
		return linkError(link, err)
	}
	return nil
}

// linkError wraps a write error and turns a full disk into ErrDiskFull.
func linkError(path string, err error) error {
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return fmt.Errorf("%w: %w", wire.Errorf(wire.CodeDiskFull,
			"no space is left at %s: free some there or choose another socket directory", filepath.Dir(path)), err)
	}
	return fmt.Errorf("write %s: %w", path, err)
}
