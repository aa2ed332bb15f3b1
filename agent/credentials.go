package agent

import (
	"context"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/agent/health"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/redisacl"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/lib/certs"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/memory/redisdial"
)

func openCerts(_ context.Context, a *agent) error {
	if a.cfg.TLSCertFile == "" {
		return nil
	}
	var err error
	if a.certs, err = certs.Open(config.TLSFiles(&a.cfg), a.log); err != nil {
		return err
	}
	return a.metrics.Register(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "framedb_tls_certificate_expires_seconds", Help: "Expiry of the agent's certificate, as Unix time in seconds.",
	}, func() float64 { return float64(a.certs.Expires().Unix()) }))
}

func openTokens(_ context.Context, a *agent) error {
	var err error
	if a.tokens, err = web.OpenTokens(config.AccessOf(&a.cfg), a.log); err != nil {
		return err
	}
	a.runLoop("API tokens", a.tokens.Follow)
	return nil
}

// passwordFiles remembers the last valid content of the password files.
type passwordFiles struct {
	mu   sync.Mutex
	last redisacl.Passwords // guarded by mu
}

// acceptedPasswords reads the password files. If one is invalid, it returns the
// previous result, so that a mistake or a half-written file locks nobody out.
func (a *agent) acceptedPasswords() redisacl.Passwords {
	a.passwords.mu.Lock()
	defer a.passwords.mu.Unlock()
	if p, err := config.ReadPasswords(&a.cfg); err == nil {
		a.passwords.last = p
	}
	return a.passwords.last
}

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

func (a *agent) security() health.SecurityCheck {
	return health.SecurityCheck{Node: a.node, Config: &a.cfg, Password: a.password}
}

func logUnsafeSettings(_ context.Context, a *agent) error {
	for _, f := range a.security().Findings() {
		a.log.Warn(f.What, "remedy", findings.Advice(&f))
	}
	return nil
}
