package local

import (
	"crypto/tls"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit/desttest"
)

func TestCertsAreWrittenThroughLinks(t *testing.T) {
	dir, cert := t.TempDir(), filepath.Join(t.TempDir(), "cert")
	pipe, received := desttest.Pipe(t)
	if err := errors.Join(os.Symlink(cert, dir+"/host.crt"), os.Symlink(pipe, dir+"/host.key")); err != nil {
		t.Fatal(err)
	}
	desttest.Keeps(t, dir+"/host.crt", dir+"/host.key", pipe)

	if err := issueCertificates(t.Context(), io.Discard, dir, []string{"host"}, 1); err != nil {
		t.Fatal(err)
	}
	text, _ := os.ReadFile(cert)
	if _, err := tls.X509KeyPair(text, received()); err != nil {
		t.Errorf("got %v, want the certificate and its key at the links' targets", err)
	}
}

func TestCertsCreateTheDirectoryOfADanglingLink(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "new")
	if err := issueCertificates(t.Context(), io.Discard, desttest.Link(t, dir), []string{"host"}, 1); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(dir + "/host.key"); err != nil || info.Mode() != 0o600 {
		t.Errorf("got %v (%v), want a key with mode 0600", info, err)
	}
}
