package certs_test

import (
	"context"
	"crypto/x509"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/certs"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/certstest"
)

func TestMain(m *testing.M) { testkit.RunAndCheckLeaks(m) }

func open(t *testing.T, files certs.Files) *certs.Certs {
	t.Helper()
	c, err := certs.Open(files, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestInvalidFilesAreRefused(t *testing.T) {
	authority, stranger := certstest.New(t), certstest.New(t)
	for desc, c := range map[string]struct {
		files  func(dir string) certs.Files
		field  string
		reason string
	}{
		"no authority": {func(dir string) certs.Files {
			f := authority.Agent(dir)
			os.Remove(f.CA)
			return f
		}, certs.CAField, "no such file"},
		"no PEM": {func(dir string) certs.Files {
			f := authority.Agent(dir)
			os.WriteFile(f.CA, []byte("x"), 0o600)
			return f
		}, certs.CAField, "has no certificate"},
		"no certificate": {func(dir string) certs.Files {
			f := authority.Agent(dir)
			os.Remove(f.Cert)
			return f
		}, certs.CertField, "no such file"},
		"another's key": {func(dir string) certs.Files {
			f := authority.Agent(dir)
			f.Key = authority.Agent(t.TempDir()).Key
			return f
		}, certs.KeyField, "private key does not match"},
		"another authority's": {func(dir string) certs.Files {
			f := authority.Agent(dir)
			f.CA = stranger.File(t.TempDir())
			return f
		}, certs.CertField, "unknown authority"},
		"another name": {func(dir string) certs.Files {
			return authority.Agent(dir, func(c *x509.Certificate) { c.DNSNames = []string{"node1"} })
		}, certs.CertField, "framedb-agent"},
		"expired": {func(dir string) certs.Files {
			return authority.Agent(dir, func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) })
		}, certs.CertField, "expired"},
		"to serve only": {func(dir string) certs.Files {
			return authority.Agent(dir, func(c *x509.Certificate) { c.ExtKeyUsage = c.ExtKeyUsage[:1] })
		}, certs.CertField, "extended key usage"},
	} {
		_, err := certs.Open(c.files(t.TempDir()), slog.New(slog.DiscardHandler))
		if e := wire.AsError(err); !errors.Is(err, wire.ErrInvalidArgument) || e.Field != c.field || !strings.Contains(e.Message, c.reason) {
			t.Errorf("%s: %v; want field %s, %q", desc, err, c.field, c.reason)
		}
	}
}

// echo starts an echo server and returns its address.
func echo(t *testing.T, n *certs.Network) string {
	t.Helper()
	l, err := n.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			var first [1]byte // a plaintext server closes such a connection
			if _, err := io.ReadFull(conn, first[:]); err == nil && first[0] != 22 {
				conn.Write(first[:])
				io.Copy(conn, conn)
			}
			conn.Close()
		}
	}()
	t.Cleanup(func() { l.Close(); <-done })
	return l.Addr().String()
}

// sendWord sends a word to addr and returns what comes back.
func sendWord(t *testing.T, n *certs.Network, addr string) (string, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	conn, err := n.Dial(ctx, addr)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(time.Minute))
	if _, err := io.WriteString(conn, "word"); err != nil {
		return "", err
	}
	if err := conn.(interface{ CloseWrite() error }).CloseWrite(); err != nil {
		return "", err
	}
	reply, err := io.ReadAll(conn)
	return string(reply), err
}

func TestListenerAuthenticatesClients(t *testing.T) {
	authority, stranger := certstest.New(t), certstest.New(t)
	dir := t.TempDir()
	agent := open(t, authority.Agent(dir))
	client := open(t, certs.Files{CA: authority.File(t.TempDir())})
	foreign := open(t, stranger.Agent(t.TempDir()))
	for _, c := range []struct {
		desc           string
		from, to       certs.Network
		answered       bool
		wantPlainReply string
	}{
		{"an agent", certs.Network{Certs: agent}, certs.Network{Certs: agent}, true, ""},
		{"a client", certs.Network{Certs: client}, certs.Network{Certs: agent}, true, ""},
		{"one of another authority that would do without", certs.Network{Certs: foreign, Optional: true}, certs.Network{Certs: agent, Optional: true}, false, ""},
		{"one without TLS", certs.Network{}, certs.Network{Certs: agent, Refusal: "no"}, false, "no"},
		{"one without TLS yet", certs.Network{}, certs.Network{Certs: agent, Optional: true}, true, ""},
		{"by one without TLS yet", certs.Network{Certs: agent, Optional: true}, certs.Network{}, true, ""},
		{"by one without TLS", certs.Network{Certs: agent}, certs.Network{}, false, ""},
		{"all without", certs.Network{}, certs.Network{}, true, ""},
	} {
		t.Run(c.desc, func(t *testing.T) {
			reply, err := sendWord(t, &c.from, echo(t, &c.to))
			if answered := err == nil && reply == "word"; answered != c.answered {
				t.Errorf("heard %q, %v; answered should be %v", reply, err, c.answered)
			}
			if c.wantPlainReply != "" && reply != c.wantPlainReply {
				t.Errorf("heard %q, want %q", reply, c.wantPlainReply)
			}
		})
	}
}

// A silent client does not block other connections.
func TestAcceptIsNotBlockedBySilentClient(t *testing.T) {
	agent := open(t, certstest.New(t).Agent(t.TempDir()))
	n := &certs.Network{Certs: agent}
	l, err := n.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for range 2 {
		silent, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer silent.Close()
		conn, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
	}
}

// Replaced files apply to the next connection. Invalid ones are ignored.
func TestReplacedFilesAreReloaded(t *testing.T) {
	old, next := certstest.New(t), certstest.New(t)
	dir := t.TempDir()
	agent := open(t, old.Agent(dir))
	addr := echo(t, &certs.Network{Certs: agent})
	connect := func(by *certstest.Authority) error {
		client := open(t, certs.Files{CA: by.File(t.TempDir())})
		agent.ForceCheck()
		_, err := sendWord(t, &certs.Network{Certs: client}, addr)
		return err
	}
	if err := connect(old); err != nil {
		t.Fatal(err)
	}
	expires := agent.Expires()
	if err := os.WriteFile(dir+"/tls.crt", []byte("half of it"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := connect(old); err != nil {
		t.Errorf("what was replaced by nonsense is not in use any more: %v", err)
	}
	next.Agent(dir, func(c *x509.Certificate) { c.NotAfter = c.NotAfter.Add(time.Hour) })
	if err := connect(next); err != nil {
		t.Errorf("what was replaced is not in use: %v", err)
	}
	if err := connect(old); err == nil {
		t.Error("the authority before is believed still")
	}
	if !agent.Expires().After(expires) {
		t.Error("it expires when the one before did")
	}
}

func TestInvalidReplacementNeedsNoLogger(t *testing.T) {
	files := certstest.New(t).Agent(t.TempDir())
	agent, err := certs.Open(files, nil)
	if err != nil {
		t.Fatal(err)
	}
	want := agent.Expires()

	if err := os.WriteFile(files.Cert, []byte("half of it"), 0o600); err != nil {
		t.Fatal(err)
	}
	agent.ForceCheck()
	if got := agent.Expires(); !got.Equal(want) {
		t.Errorf("got the expiry %v, want %v", got, want)
	}
}

// A certificate that is not valid yet is loaded later. The signer's clock may be ahead.
func TestCertificateIsLoadedOnceValid(t *testing.T) {
	authority := certstest.New(t)
	dir := t.TempDir()
	agent := open(t, authority.Agent(dir))
	before := agent.Expires()
	authority.Agent(dir, func(c *x509.Certificate) {
		c.NotBefore, c.NotAfter = time.Now().Add(10*time.Minute), c.NotAfter.Add(time.Minute)
	})
	agent.ForceCheck()
	if now := agent.Expires(); !now.Equal(before) {
		t.Fatalf("a certificate that is not valid yet is in use: it expires %v", now)
	}
	agent.Advance(20 * time.Minute)
	if now := agent.Expires(); !now.After(before) {
		t.Error("a certificate that was not valid when its file was replaced is never used")
	}
}
