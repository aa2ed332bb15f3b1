package video

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"

	"github.com/framedb/framedb/client/wire"
)

// Trust says which certificate a camera may have. The zero value trusts the system's authorities.
type Trust struct {
	// CA holds the camera's own certificate or its authorities, in PEM.
	CA string
	// Insecure accepts any certificate.
	Insecure bool
}

// TrustOf returns the Trust of a camera's settings.
func TrustOf(c *wire.IngestCamera) Trust { return Trust{CA: c.CA, Insecure: c.Insecure} }

const trustRemedy = "give its certificate or its authority with --ca-file, or accept any with --insecure"

func (t Trust) tlsConfig(host string) *tls.Config {
	config := &tls.Config{ServerName: host, InsecureSkipVerify: true}
	if !t.Insecure {
		config.VerifyConnection = func(s tls.ConnectionState) error { return t.verify(host, s.PeerCertificates) }
		return config
	}

	// Many cameras have only old ciphers, which take nothing away from an unverified connection.
	config.MinVersion = tls.VersionTLS10
	for _, suite := range append(tls.CipherSuites(), tls.InsecureCipherSuites()...) {
		config.CipherSuites = append(config.CipherSuites, suite.ID)
	}
	return config
}

// verify is the usual check, except that the camera's own certificate needs no valid name or date.
// Most cameras sign theirs before they know their address or the time.
func (t Trust) verify(host string, chain []*x509.Certificate) error {
	if t.holds(chain[0]) {
		return nil
	}

	options := x509.VerifyOptions{DNSName: host, Intermediates: x509.NewCertPool()}
	for _, certificate := range chain[1:] {
		options.Intermediates.AddCert(certificate)
	}
	if t.CA != "" {
		options.Roots = x509.NewCertPool()
		options.Roots.AppendCertsFromPEM([]byte(t.CA)) // with none, nothing is trusted
	}

	if _, err := chain[0].Verify(options); err != nil {
		return &Failure{wire.CauseCertificate, err.Error() + "; " + trustRemedy}
	}
	return nil
}

func (t Trust) holds(certificate *x509.Certificate) bool {
	for block, rest := pem.Decode([]byte(t.CA)); block != nil; block, rest = pem.Decode(rest) {
		if bytes.Equal(block.Bytes, certificate.Raw) {
			return true
		}
	}
	return false
}
