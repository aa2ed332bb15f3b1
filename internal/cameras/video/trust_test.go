package video

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"testing"
	"time"
)

// issue returns a certificate, also in PEM. A nil parent makes it self-signed. All have the same key.
func issue(t *testing.T, template, parent *x509.Certificate) (*x509.Certificate, string) {
	if parent == nil {
		parent = template
	}

	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	raw, err := x509.CreateCertificate(rand.Reader, template, parent, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}

	certificate, err := x509.ParseCertificate(raw)
	if err != nil {
		t.Fatal(err)
	}
	return certificate, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: raw}))
}

func TestTrustNeedsANameUnlessItHoldsTheCertificate(t *testing.T) {
	tomorrow := time.Now().AddDate(0, 0, 1)
	authority, ca := issue(t, &x509.Certificate{IsCA: true, BasicConstraintsValid: true, NotAfter: tomorrow}, nil)
	signed, _ := issue(t, &x509.Certificate{DNSNames: []string{"gate"}, NotAfter: tomorrow}, authority)
	expired, own := issue(t, &x509.Certificate{}, nil)

	for name, c := range map[string]struct {
		ca, host  string
		chain     []*x509.Certificate
		isTrusted bool
	}{
		"signed":                  {ca, "gate", []*x509.Certificate{signed}, true},
		"signed for another host": {ca, "yard", []*x509.Certificate{signed, authority}, false},
		"its own authority":       {"", "gate", []*x509.Certificate{signed, authority}, false},
		"held":                    {ca + own, "gate", []*x509.Certificate{expired}, true},
		"not held":                {ca, "gate", []*x509.Certificate{expired}, false},
	} {
		if err := (Trust{CA: c.ca}).verify(c.host, c.chain); (err == nil) != c.isTrusted {
			t.Errorf("%s: got %v, want it trusted: %v", name, err, c.isTrusted)
		}
	}
}
