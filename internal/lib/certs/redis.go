package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"time"

	"github.com/framedb/framedb/internal/lib/textfile"
)

// The configuration keys of the files that OpenRedis loads.
const (
	RedisCertField = "redis_tls_cert_file"
	RedisKeyField  = "redis_tls_key_file"
)

// OpenRedis loads the certificate that an agent gives to Redis and Sentinel. It is signed by
// the agent's authority and reloaded like the agent's own. The result serves only
// [Certs.Bundle] and [Certs.Expires].
//
// OpenRedis returns an ErrInvalidArgument with the file's configuration key if a file is
// unreadable, or if the certificate is not valid for [RedisName] up to a self-signed root. It
// also refuses any certificate with which its holder could join the deployment.
func (c *Certs) OpenRedis(cert, key string) (*Certs, error) {
	files := Files{Cert: cert, Key: key, CA: c.files.CA}
	return open(files, c.log, func(now time.Time) (*material, error) {
		return files.readRedis(now, c.current().client.Certificates)
	})
}

// Authority returns the certificates of the authority, in PEM format.
func (c *Certs) Authority() string { return string(c.current().authority) }

// Bundle returns the one PEM file that Redis needs: its certificate and key, and the
// authority. It is nil unless c comes from [Certs.OpenRedis].
func (c *Certs) Bundle() []byte { return c.current().bundle }

func (f Files) readRedis(now time.Time, agent []tls.Certificate) (*material, error) {
	m, err := Files{CA: f.CA}.read(now)
	if err != nil {
		return nil, err
	}
	chain, err := textfile.Read(f.Cert)
	if err != nil {
		return nil, invalid(RedisCertField, "%v", err)
	}
	key, err := textfile.Read(f.Key)
	if err != nil {
		return nil, invalid(RedisKeyField, "%v", err)
	}
	cert, err := tls.X509KeyPair(chain, key)
	if err != nil {
		return nil, invalid(RedisKeyField, "%v", err)
	}
	if reason := impersonationRisk(cert.Leaf, agent); reason != "" {
		return nil, invalid(RedisCertField, "%s %s, which would let Redis join the deployment: give it a certificate and key of its own, for the DNS name %s", f.Cert, reason, RedisName)
	}
	options := x509.VerifyOptions{DNSName: RedisName, Roots: m.client.RootCAs, Intermediates: intermediatesOf(cert), CurrentTime: now}
	if _, err := cert.Leaf.Verify(options); err != nil {
		return nil, invalid(RedisCertField, "%s: %v: give a server certificate signed by %s for the DNS name %s", f.Cert, err, f.CA, RedisName)
	}
	options.Roots = splitRoots(m.authority, options.Intermediates)
	if _, err := cert.Leaf.Verify(options); err != nil {
		return nil, invalid(CAField, "%s has an intermediate authority without its root, and Redis trusts only a self-signed one: append the root's certificate", f.CA)
	}
	// The parts are encoded again, so that no other key in these files reaches Redis.
	der, err := x509.MarshalPKCS8PrivateKey(cert.PrivateKey)
	if err != nil {
		return nil, invalid(RedisKeyField, "%v", err)
	}
	m.bundle = bytes.Join([][]byte{certificatesIn(chain), m.authority, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})}, nil)
	m.expires = cert.Leaf.NotAfter
	return m, nil
}

// splitRoots returns the self-signed certificates of a PEM file, and adds the others to intermediates.
func splitRoots(file []byte, intermediates *x509.CertPool) *x509.CertPool {
	roots := x509.NewCertPool()
	for block, rest := pem.Decode(file); block != nil; block, rest = pem.Decode(rest) {
		switch cert, err := x509.ParseCertificate(block.Bytes); {
		case err != nil: // AppendCertsFromPEM skips it too
		case bytes.Equal(cert.RawIssuer, cert.RawSubject):
			roots.AddCert(cert)
		default:
			intermediates.AddCert(cert)
		}
	}
	return roots
}

// impersonationRisk says how the holder of leaf could pass as an agent. It returns "" if it could not.
func impersonationRisk(leaf *x509.Certificate, agent []tls.Certificate) string {
	switch {
	case leaf.VerifyHostname(Name) == nil:
		return "is valid for " + Name
	case leaf.IsCA:
		return "can sign other certificates"
	case len(agent) > 0 && bytes.Equal(leaf.RawSubjectPublicKeyInfo, agent[0].Leaf.RawSubjectPublicKeyInfo):
		return "has the same key as " + CertField
	}
	return ""
}

// certificatesIn returns the certificates of a PEM file, without any keys.
func certificatesIn(file []byte) (all []byte) {
	for block, rest := pem.Decode(file); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			all = append(all, pem.EncodeToMemory(block)...)
		}
	}
	return all
}
