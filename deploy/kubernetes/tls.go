package kubernetes

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/redisconf"
	"github.com/framedb/framedb/internal/memory/redisdial"
)

// bundle is the PEM file of a cluster's servers. It is a key of the cluster's Secret, which
// pods mount anyway, so neither TLS nor a renewal needs new pods.
//
// Kubelet updates the Secret's and the ConfigMap's files together, but up to a minute late.
// The file's name changes with the protocol, so a Redis that can load it shows the owner
// that the pod has the new configuration. That is why it stays until TLS is completely off.
type bundle struct {
	pem    []byte // nil if the cluster has none
	served bool   // servers start with TLS
}

// key returns the bundle's key in the Secret.
func (b bundle) key() string { return redisconf.BundleName(fmt.Append(slices.Clip(b.pem), b.served)) }

// path returns the bundle's path in a pod, or "" if there is none.
func (b bundle) path() string {
	if b.pem == nil {
		return ""
	}
	return confDir + "/" + b.key()
}

// startFile returns the path for the servers' configuration, or "" for plaintext.
func (b bundle) startFile() string {
	if !b.served {
		return ""
	}
	return b.path()
}

// bundleOf returns the bundle that a cluster should have. secret may be nil.
//
// Errors: those of deploy.TLS.Bundle.
func (d *Driver) bundleOf(name wire.ClusterName, served bool, secret *corev1.Secret) (bundle, error) {
	if served {
		pem, err := d.cfg.TLS.Bundle()
		return bundle{pem: pem, served: true}, err
	}
	if secret != nil && d.cfg.TLS.Dialer(name).TLS == wire.TLSSwitching {
		for key, pem := range secret.Data {
			if redisconf.IsBundle(key) {
				return bundle{pem: pem}, nil
			}
		}
	}
	return bundle{}, nil
}

// observeTLS returns the deploy.MemberTLS of a cluster's members, and notes in s if the
// Secret has to be applied again.
func (d *Driver) observeTLS(name wire.ClusterName, k *clusterCache, s *clusterView) deploy.MemberTLS {
	if wanted, err := d.bundleOf(name, k.bundle.served, s.secret); err == nil && s.missing == "" && wanted.path() != k.bundle.path() {
		s.missing = "the Secret has an outdated certificate"
	}
	tls := deploy.MemberTLS{File: k.bundle.path()}
	if _, err := d.cfg.TLS.Bundle(); err != nil {
		tls.Problem = wire.AsError(err).Message
	}
	return tls
}

// serversOf returns the interface to one cluster's servers.
func (d *Driver) serversOf(name wire.ClusterName) servers {
	return d.servers.withDialer(d.cfg.TLS.Dialer(name))
}

func (realServers) withDialer(dialer redisdial.Dialer) servers { return realServers{dialer} }

// chooseTransport is a shell fragment that sets $via to the options with which redis-cli
// reaches the pod's Redis. The protocol can change while the pod runs. The socket comes first,
// because Redis logs each plaintext attempt on a TLS port. Loopback needs no verification.
const chooseTransport = `via=
if [ -S "` + socketDir + `/$POD_NAME.sock" ]; then
  via="-s ` + socketDir + `/$POD_NAME.sock"
elif ! timeout 2 redis-cli ping >/dev/null 2>&1; then
  via="--tls --insecure"
fi
`

// The scripts of the liveness probes, for which any answer will do. They are in the template,
// because an agent of an older version would delete them from the ConfigMap.
const (
	redisAlive    = chooseTransport + `exec redis-cli $via ping`
	sentinelAlive = `if grep -q '^tls-port ' ` + dataDir + `/sentinel.conf; then set -- --tls --insecure; fi
exec redis-cli -p 26379 "$@" ping`
)
