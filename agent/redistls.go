package agent

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/client/certs"
	"github.com/framedb/framedb/client/redisdial"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
)

// openRedisTLS prepares TLS for Redis and Sentinel. Every agent with TLS can connect to such
// servers, but only one with a certificate for Redis can run them.
func openRedisTLS(_ context.Context, a *agent) (err error) {
	if a.certs == nil {
		return nil
	}
	a.authority = redisdial.NewAuthority(0, func(context.Context) (string, error) { return a.certs.Authority(), nil })
	a.redisTLS = &deploy.TLS{Authority: a.authority, State: a.tlsState}
	if a.cfg.RedisTLSCertFile == "" {
		return nil
	}
	if a.redisTLS.Certificate, err = a.certs.OpenRedis(a.cfg.RedisTLSCertFile, a.cfg.RedisTLSKeyFile); err != nil {
		return err
	}
	return a.metrics.Register(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "framedb_redis_tls_certificate_expires_seconds", Help: "Expiry of the certificate that the agent gives to Redis and Sentinel, as Unix time in seconds.",
	}, func() float64 { return float64(a.redisTLS.Certificate.Expires().Unix()) }))
}

func (a *agent) tlsState(name wire.ClusterName) wire.TLSState {
	if cluster, ok := a.store.View().Cluster(name); ok {
		return cluster.Status.TLS
	}
	return wire.TLSSwitching
}

// redisCertificateFindings warns before the certificate for Redis expires.
func (n *nodeHealth) redisCertificateFindings(now time.Time) []wire.Finding {
	if n.redisTLS == nil || n.redisTLS.Certificate == nil {
		return nil
	}
	return expiryFindings(n.node, "Redis certificate", certs.RedisCertField+" and "+certs.RedisKeyField, n.redisTLS.Certificate.Expires(), now)
}
