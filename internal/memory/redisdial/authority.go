package redisdial

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"sync"
	"time"
)

// Authority holds the CA certificates that servers are verified against. It is safe for
// concurrent use. A nil Authority trusts nobody.
type Authority struct {
	fetch   func(context.Context) (pem string, err error)
	keepFor time.Duration

	mu      sync.Mutex
	pem     string         // guarded by mu
	roots   *x509.CertPool // guarded by mu; nil until pem has a certificate
	fetched time.Time      // guarded by mu: the last attempt
}

// refetchAfter is the minimum time between two fetches that failed handshakes cause.
const refetchAfter = time.Second

// NewAuthority returns an Authority that calls fetch for its certificates: when they are
// older than keepFor, and when they reject a server. It keeps them if fetch fails.
func NewAuthority(keepFor time.Duration, fetch func(context.Context) (pem string, err error)) *Authority {
	return &Authority{fetch: fetch, keepFor: keepFor}
}

// PEM returns the certificates, or "" if there are none.
func (a *Authority) PEM(ctx context.Context) string {
	if a == nil {
		return ""
	}
	_, _ = a.load(ctx, a.keepFor) // a failure leaves the known certificates
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.pem
}

// Set replaces the certificates with ones that the caller has just obtained.
func (a *Authority) Set(pem string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if roots := x509.NewCertPool(); pem != a.pem && roots.AppendCertsFromPEM([]byte(pem)) {
		a.pem, a.roots = pem, roots
	}
	a.fetched = time.Now()
}

var errNoAuthority = errors.New("no CA certificate is known: every agent needs tls_ca_file")

// check calls verify with the certificates, and again with newer ones if that fails.
func (a *Authority) check(ctx context.Context, verify func(roots *x509.CertPool) error) error {
	if a == nil {
		return errNoAuthority
	}
	if roots, _ := a.load(ctx, a.keepFor); roots != nil && verify(roots) == nil {
		return nil
	}
	roots, err := a.load(ctx, refetchAfter)
	if roots == nil {
		return cmp.Or(err, errNoAuthority)
	}
	return verify(roots)
}

// load fetches the certificates if the last attempt is older than maxAge. It returns the
// known ones even together with an error.
func (a *Authority) load(ctx context.Context, maxAge time.Duration) (roots *x509.CertPool, err error) {
	a.mu.Lock()
	due := a.roots == nil || time.Since(a.fetched) >= maxAge
	if due {
		a.fetched = time.Now()
	}
	a.mu.Unlock()
	if due {
		var pem string
		if pem, err = a.fetch(ctx); err == nil {
			a.Set(pem)
		} else {
			err = fmt.Errorf("get the CA certificate: %w", err)
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.roots, err
}
