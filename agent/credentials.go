package agent

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/agent/internal/config"
	"github.com/framedb/framedb/client/certs"
	"github.com/framedb/framedb/httpapi"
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
	if a.tokens, err = httpapi.OpenNarrowTokens(a.cfg.APITokensFile, a.cfg.NarrowTokensFile, a.log); a.tokens == nil {
		return err
	}
	a.runLoop("API tokens", a.tokens.Follow)
	return nil
}
