package client

import (
	"context"
	"net/http"

	"github.com/framedb/framedb/client/wire"
)

const groupsPath = "/v1/groups"

// Groups lists the consumer groups of a cluster with their backlogs. An empty name selects
// all clusters.
func (c *Client) Groups(ctx context.Context, cluster wire.ClusterName) (wire.GroupList, error) {
	return doJSON[wire.GroupList](ctx, c, newRequest(http.MethodGet, groupsPath).with("cluster", string(cluster)))
}

// Group returns the record of a named group.
//
// Errors: ErrNotFound, ErrInvalidArgument.
func (c *Client) Group(ctx context.Context, name wire.GroupName) (wire.GroupRecord, error) {
	return doJSON[wire.GroupRecord](ctx, c, stateRead(groupsPath).at(name))
}

// CreateGroup declares a permanent group. It collects the frames that are written from now
// on, with or without consumers. A group that consumers created keeps its frames.
//
// Errors: ErrAlreadyExists (the group is permanent already), ErrInvalidArgument, ErrOutcomeUnknown.
func (c *Client) CreateGroup(ctx context.Context, in wire.CreateGroup) (wire.GroupRecord, error) {
	return doJSON[wire.GroupRecord](ctx, c, newRequest(http.MethodPost, groupsPath).json(in))
}

// UpdateGroup changes a permanent group.
//
// Errors: ErrNotFound (no permanent group has the name), ErrInvalidArgument, ErrOutcomeUnknown.
func (c *Client) UpdateGroup(ctx context.Context, name wire.GroupName, in wire.UpdateGroup) (wire.GroupRecord, error) {
	return doJSON[wire.GroupRecord](ctx, c, newRequest(http.MethodPatch, groupsPath).at(name).json(in))
}

// RemoveGroup removes a named group, permanent or not, and releases its waiting frames.
//
// Errors: ErrNotFound, ErrConflict (the group has consumers), ErrOutcomeUnknown.
func (c *Client) RemoveGroup(ctx context.Context, name wire.GroupName) (wire.RemovedGroup, error) {
	return doJSON[wire.RemovedGroup](ctx, c, newRequest(http.MethodDelete, groupsPath).at(name))
}
