package kubernetes

import (
	"context"
	"crypto/rand"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/framedb/framedb/client/wire"
)

// peerOf returns the cluster's peer password from its Secret, or else from the cache or a
// running member. It returns "" if there is none.
func (d *Driver) peerOf(ctx context.Context, k *clusterCache, name wire.ClusterName, s *clusterView, pods []pod) (string, error) {
	if s.secret == nil {
		secret, err := d.cfg.Client.Secrets(d.cfg.Namespace).Get(ctx, serviceName(name), metav1.GetOptions{})
		switch {
		case err == nil:
			s.secret = secret
		case !apierrors.IsNotFound(err):
			return "", apiError("read the Secret of cluster "+string(name), err)
		}
	}
	if s.secret != nil {
		if peer := string(s.secret.Data[peerKey]); peer != "" {
			k.peer = peer
		}
	}
	for _, p := range pods {
		if k.peer != "" {
			break
		}
		if !p.redis.running {
			continue
		}
		// Connect by host name, because the IP address may belong to another cluster by now.
		peer, err := d.serversOf(name).peerPassword(ctx, name, d.cfg.host(name, p.ordinal), d.cfg.Password)
		if err != nil {
			d.log.Debug("could not read the peer password from a member", "member", p.name, "error", err)
		}
		k.peer = peer
	}
	return k.peer, nil
}

// newPeer makes a password for a cluster that has none.
func newPeer() string { return rand.Text() }
