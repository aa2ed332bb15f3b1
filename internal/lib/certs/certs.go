// Package certs provides TLS for agents and their clients, based on one certificate
// authority. Replaced certificate files apply to new connections without a restart.
//
// It serves package client and the agent; programs only name their certificate files in
// client.Config.
package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/textfile"
)

// Name is the DNS name that every agent's certificate must contain. Peers verify this name
// instead of the address, because agent addresses change.
const Name = "framedb-agent"

// RedisName is the DNS name that the certificate of every Redis and Sentinel must contain.
const RedisName = "framedb-redis"

// Files holds the paths of PEM files.
type Files struct {
	// Cert is the agent's certificate, followed by any intermediates. Key is its private key.
	// Clients leave both empty.
	Cert, Key string
	// CA holds the certificates of the authority.
	CA string
}

// The configuration keys of Files, as errors name them.
const (
	CertField = "tls_cert_file"
	KeyField  = "tls_key_file"
	CAField   = "tls_ca_file"
)

// checkInterval is the minimum time between checks for replaced files.
const checkInterval = 5 * time.Second

// Certs holds the current contents of the files. It is safe for concurrent use.
type Certs struct {
	files Files
	log   *slog.Logger
	now   func() time.Time
	load  func(now time.Time) (*material, error)

	mu          sync.Mutex
	read        *material // guarded by mu
	fingerprint string    // guarded by mu: stamp of the loaded files
	failed      string    // guarded by mu: stamp of the last invalid files
	checked     time.Time // guarded by mu
}

// material holds the TLS configurations built from one version of the files.
type material struct {
	client  *tls.Config // for connecting to agents
	server  *tls.Config // accepts any client; nil without Files.Cert
	expires time.Time

	authority []byte // PEM
	bundle    []byte // see Certs.Bundle
}

// Open loads the files. If they are later replaced by invalid files, the returned Certs
// logs an error and keeps the previous contents. A nil log is silent.
//
// Open returns an ErrInvalidArgument with the file's configuration key if a file is
// unreadable, or if the certificate is not signed by the authority, has expired, lacks
// [Name], or does not allow both server and client authentication.
func Open(files Files, log *slog.Logger) (*Certs, error) { return open(files, log, files.read) }

func open(files Files, log *slog.Logger, load func(time.Time) (*material, error)) (*Certs, error) {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}

	c := &Certs{files: files, log: log, now: time.Now, load: load}
	var err error
	c.fingerprint, c.checked = files.fingerprint(), c.now()
	if c.read, err = load(c.now()); err != nil {
		return nil, err
	}
	return c, nil
}

// Expires returns the expiry time of the certificate.
func (c *Certs) Expires() time.Time { return c.current().expires }

// current reloads changed files and returns the latest valid contents.
func (c *Certs) current() *material {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.now()
	if now.Sub(c.checked) < checkInterval {
		return c.read
	}
	c.checked = now
	stamp := c.files.fingerprint()
	if stamp == c.fingerprint {
		return c.read
	}
	read, err := c.load(now)
	if err != nil { // retried later, because the certificate may not be valid yet
		if stamp != c.failed {
			c.log.Error("the new TLS files cannot be used; keeping the previous certificates", "err", err)
		}
		c.failed = stamp
		return c.read
	}
	c.log.Info("the TLS files were replaced")
	c.read, c.fingerprint = read, stamp
	return read
}

// fingerprint returns a value that changes when a file is replaced.
func (f Files) fingerprint() string {
	stamp := ""
	for _, path := range []string{f.Cert, f.Key, f.CA} {
		if info, err := os.Stat(path); err == nil {
			stamp += fmt.Sprint(info.ModTime().UnixNano(), " ", info.Size(), " ")
		}
	}
	return stamp
}

func (f Files) read(now time.Time) (*material, error) {
	pem, err := textfile.Read(f.CA)
	if err != nil {
		return nil, invalid(CAField, "%v", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(pem) {
		return nil, invalid(CAField, "%s has no certificate: give the authority's certificates in PEM format", f.CA)
	}
	m := &material{client: &tls.Config{RootCAs: roots, ServerName: Name, MinVersion: tls.VersionTLS12}, authority: certificatesIn(pem)}
	if f.Cert == "" {
		return m, nil
	}
	chain, err := textfile.Read(f.Cert)
	if err != nil {
		return nil, invalid(CertField, "%v", err)
	}
	key, err := textfile.Read(f.Key)
	if err != nil {
		return nil, invalid(KeyField, "%v", err)
	}
	cert, err := tls.X509KeyPair(chain, key)
	if err != nil {
		return nil, invalid(KeyField, "%v", err)
	}
	intermediates := intermediatesOf(cert)
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		_, err := cert.Leaf.Verify(x509.VerifyOptions{
			DNSName: Name, Roots: roots, Intermediates: intermediates, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{usage},
		})
		if err != nil {
			return nil, invalid(CertField, "%s: %v: give a certificate signed by %s for the DNS name %s, valid for server and client authentication", f.Cert, explainUsageError(err), f.CA, Name)
		}
	}
	own := []tls.Certificate{cert}
	m.client.Certificates, m.expires = own, cert.Leaf.NotAfter
	m.server = &tls.Config{Certificates: own, MinVersion: tls.VersionTLS12, NextProtos: []string{"http/1.1"}}
	return m, nil
}

func intermediatesOf(cert tls.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, der := range cert.Certificate[1:] {
		if cert, err := x509.ParseCertificate(der); err == nil {
			pool.AddCert(cert)
		}
	}
	return pool
}

func explainUsageError(err error) error {
	var usage x509.CertificateInvalidError
	if errors.As(err, &usage) && usage.Reason == x509.IncompatibleUsage {
		return errors.New("its extended key usage lacks serverAuth or clientAuth")
	}
	return err
}

func invalid(field, format string, args ...any) error {
	return wire.InField(field, wire.Errorf(wire.CodeInvalidArgument, format, args...))
}
