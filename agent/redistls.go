package agent

import (
	"context"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/client/certs"
	"github.com/framedb/framedb/client/redisdial"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
)

// openRedisTLS prepares TLS for Redis and Sentinel. Every agent with TLS can connect to such
// servers, but only one with a certificate for Redis can run them.
func (a *agent) openRedisTLS(context.Context) (err error) {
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
func (a *agent) redisCertificateFindings(now time.Time) []wire.Finding {
	if a.redisTLS == nil || a.redisTLS.Certificate == nil {
		return nil
	}
	return expiryFindings(a.node, "Redis certificate", certs.RedisCertField+" and "+certs.RedisKeyField, a.redisTLS.Certificate.Expires(), now)
}

// checkTLSFiles loads the configured certificates as a starting agent does.
func (c *Config) checkTLSFiles() error {
	if c.TLSCertFile == "" {
		return nil
	}
	own, err := certs.Open(c.tlsFiles(), slog.New(slog.DiscardHandler))
	if err == nil && c.RedisTLSCertFile != "" {
		_, err = own.OpenRedis(c.RedisTLSCertFile, c.RedisTLSKeyFile)
	}
	return err
}

// checkRedisTLS requires both files for Redis or none, and the agent's own TLS with them.
func (c *Config) checkRedisTLS() error {
	field, message := certs.RedisCertField, "requires TLS for the agent, whose tls_ca_file signs it: give tls_cert_file, tls_key_file and tls_ca_file"
	switch {
	case c.RedisTLSCertFile == "" && c.RedisTLSKeyFile == "":
		return nil
	case c.RedisTLSKeyFile == "":
		field = certs.RedisKeyField
		fallthrough
	case c.RedisTLSCertFile == "":
		message = "is missing: give redis_tls_cert_file and redis_tls_key_file, or neither"
	case c.TLSCAFile != "":
		return nil
	}
	return wire.InField(field, wire.Errorf(wire.CodeInvalidArgument, "%s", message))
}
