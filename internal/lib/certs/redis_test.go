package certs_test

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/certs"
	"github.com/framedb/framedb/internal/test/testkit/certstest"
)

func TestOpenRedisRefusesUnsafeCertificates(t *testing.T) {
	authority := certstest.New(t)
	own := authority.Agent(t.TempDir())
	agent := open(t, own)
	for reason, files := range map[string]certs.Files{
		"join the deployment":         own,
		"is valid for framedb-agent":  authority.Redis(t.TempDir(), func(c *x509.Certificate) { c.DNSNames = append(c.DNSNames, certs.Name) }),
		"can sign other certificates": authority.Redis(t.TempDir(), func(c *x509.Certificate) { c.IsCA, c.BasicConstraintsValid = true, true }),
		"unknown authority":           certstest.New(t).Redis(t.TempDir()),
		"not framedb-redis":           authority.Redis(t.TempDir(), func(c *x509.Certificate) { c.DNSNames = []string{"node1"} }),
	} {
		_, err := agent.OpenRedis(files.Cert, files.Key)
		if !errors.Is(err, wire.ErrInvalidArgument) || wire.AsError(err).Field != certs.RedisCertField || !strings.Contains(err.Error(), reason) {
			t.Errorf("want %q, got %v", reason, err)
		}
	}
	good := authority.Redis(t.TempDir())
	redis, err := agent.OpenRedis(good.Cert, good.Key)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := tls.X509KeyPair(redis.Bundle(), redis.Bundle()); err != nil || !strings.Contains(string(redis.Bundle()), authority.PEM()) {
		t.Errorf("the bundle lacks its key pair or the authority: %v", err)
	}
}

func TestOpenRedisNeedsTheRootOfAnIntermediateAuthority(t *testing.T) {
	root := certstest.New(t)
	issuer := root.Intermediate()
	own, redis := issuer.Agent(t.TempDir()), issuer.Redis(t.TempDir())
	for authorities, usable := range map[string]bool{
		issuer.PEM(): false, issuer.PEM() + certstest.New(t).PEM(): false, issuer.PEM() + root.PEM(): true,
	} {
		if err := os.WriteFile(own.CA, []byte(authorities), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := open(t, own).OpenRedis(redis.Cert, redis.Key)
		if usable != (err == nil) || err != nil && (wire.AsError(err).Field != certs.CAField || !strings.Contains(err.Error(), "append the root")) {
			t.Errorf("usable: %v, but got %v", usable, err)
		}
	}
}
