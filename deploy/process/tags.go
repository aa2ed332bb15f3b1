package process

import (
	"context"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/sockets"
)

// ServeTag implements deploy.Driver.
func (d *Driver) ServeTag(_ context.Context, tag wire.NodeTag, member wire.FrameDBID) error {
	d.tags.Lock()
	defer d.tags.Unlock()
	return sockets.Link(d.cfg.SocketDir, tag, member)
}

func (d *Driver) linkCluster(name wire.ClusterName, master wire.FrameDBID) error {
	d.tags.Lock()
	defer d.tags.Unlock()
	return sockets.LinkCluster(d.cfg.SocketDir, name, master)
}

// dropLinks removes all links to a member's socket.
func (d *Driver) dropLinks(id wire.FrameDBID) error {
	d.tags.Lock()
	defer d.tags.Unlock()
	return sockets.Unlink(d.cfg.SocketDir, id)
}
