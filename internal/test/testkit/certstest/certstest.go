// Package certstest makes authorities and certificates for tests.
package certstest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/framedb/framedb/internal/lib/certs"
)

// Authority is a certificate authority.
type Authority struct {
	t    testing.TB
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// New makes an authority.
func New(t testing.TB) *Authority {
	t.Helper()
	a := &Authority{t: t, key: newKey(t)}
	template := template()
	template.Subject.CommonName, template.IsCA, template.BasicConstraintsValid = "FrameDB test authority", true, true
	template.KeyUsage = x509.KeyUsageCertSign
	a.cert = parse(t, sign(t, template, template, &a.key.PublicKey, a.key))
	return a
}

// Intermediate makes an authority that a has signed.
func (a *Authority) Intermediate() *Authority {
	a.t.Helper()
	below := &Authority{t: a.t, key: newKey(a.t)}
	template := template()
	template.Subject.CommonName, template.IsCA, template.BasicConstraintsValid = "FrameDB intermediate authority", true, true
	template.KeyUsage = x509.KeyUsageCertSign
	below.cert = parse(a.t, sign(a.t, template, a.cert, &below.key.PublicKey, a.key))
	return below
}

// Agent writes an agent's TLS files into dir. The change functions can modify the
// certificate before it is signed.
func (a *Authority) Agent(dir string, change ...func(*x509.Certificate)) certs.Files {
	a.t.Helper()
	cert := template()
	cert.DNSNames = []string{certs.Name}
	cert.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	for _, f := range change {
		f(cert)
	}
	key := newKey(a.t)
	der, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		a.t.Fatal(err)
	}
	return certs.Files{
		Cert: write(a.t, filepath.Join(dir, "tls.crt"), "CERTIFICATE", sign(a.t, cert, a.cert, &key.PublicKey, a.key)),
		Key:  write(a.t, filepath.Join(dir, "tls.key"), "EC PRIVATE KEY", der),
		CA:   a.File(dir),
	}
}

// Redis is like Agent, but writes a certificate for Redis and Sentinel.
func (a *Authority) Redis(dir string, change ...func(*x509.Certificate)) certs.Files {
	a.t.Helper()
	name := func(c *x509.Certificate) { c.DNSNames = []string{certs.RedisName} }
	return a.Agent(dir, append([]func(*x509.Certificate){name}, change...)...)
}

// File writes the authority's certificate into dir, for clients.
func (a *Authority) File(dir string) string {
	a.t.Helper()
	return write(a.t, filepath.Join(dir, "ca.crt"), "CERTIFICATE", a.cert.Raw)
}

func template() *x509.Certificate {
	serial, _ := rand.Int(rand.Reader, big.NewInt(1<<62))
	return &x509.Certificate{
		SerialNumber: serial, Subject: pkix.Name{CommonName: "FrameDB test agent"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
	}
}

func newKey(t testing.TB) *ecdsa.PrivateKey {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func sign(t testing.TB, cert, by *x509.Certificate, public *ecdsa.PublicKey, key *ecdsa.PrivateKey) []byte {
	t.Helper()
	der, err := x509.CreateCertificate(rand.Reader, cert, by, public, key)
	if err != nil {
		t.Fatal(err)
	}
	return der
}

func parse(t testing.TB, der []byte) *x509.Certificate {
	t.Helper()
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return cert
}

func write(t testing.TB, path, kind string, der []byte) string {
	t.Helper()
	if err := os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// PEM returns the authority's certificate.
func (a *Authority) PEM() string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: a.cert.Raw}))
}
