package client

import (
	"context"
	"encoding/json"
	"net/http"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// authorityTTL is how long the client trusts the CA certificates that an agent gave it
// before it asks again.
const authorityTTL = time.Minute

// fetchAuthority returns the CA certificates that verify Redis and Sentinel. So while no agent answers,
// a program that has not got them yet can open no TCP connection to a cluster with TLS.
func (c *Client) fetchAuthority(ctx context.Context) (string, error) {
	status, err := getOnce[wire.Status](ctx, c, statusPath)
	return status.CA, err
}

// directory implements frames.Directory.
type directory struct{ client *Client }

func (d directory) TLS(ctx context.Context, name wire.ClusterName) (wire.TLSState, error) {
	cluster, err := getOnce[wire.Cluster](ctx, d.client, clustersPath+"/"+string(name))
	return cluster.Status.TLS, err
}

// getOnce gets path without retries, for callers that retry by themselves.
func getOnce[T any](ctx context.Context, c *Client, path string) (answer T, err error) {
	body, err := c.sendFor(ctx, newRequest(http.MethodGet, path), -1)
	if err == nil {
		err = json.Unmarshal(body, &answer)
	}
	return answer, err
}
