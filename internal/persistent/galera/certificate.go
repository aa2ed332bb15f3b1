package galera

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"os"
	"time"
)

// memberName is the name in each certificate. All members of an instance have the same one.
const memberName = "framedb-member"

// NewCertificate returns a self-signed certificate and its key, as PEM. It is valid at any time, so
// that neither a wrong clock nor its age keeps members apart.
func NewCertificate() (string, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return "", err
	}

	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: memberName}, DNSNames: []string{memberName},
		NotBefore: time.Unix(0, 0), NotAfter: time.Date(9999, time.December, 31, 23, 59, 59, 0, time.UTC),
		IsCA: true, BasicConstraintsValid: true,
	}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		return "", err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return "", err
	}

	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})
	text = append(text, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})...)
	return string(text), nil
}

// tlsConfig accepts only a peer with the instance's own certificate, as a server and as a client.
func (d Dir) tlsConfig() (*tls.Config, error) {
	text, err := os.ReadFile(d.join(certificateName))
	if err != nil {
		return nil, err
	}
	own, err := tls.X509KeyPair(text, text)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", d.join(certificateName), err)
	}

	trusted := x509.NewCertPool()
	trusted.AddCert(own.Leaf)
	return &tls.Config{
		Certificates: []tls.Certificate{own}, MinVersion: tls.VersionTLS13,
		RootCAs: trusted, ServerName: memberName,
		ClientCAs: trusted, ClientAuth: tls.RequireAndVerifyClientCert,
	}, nil
}
