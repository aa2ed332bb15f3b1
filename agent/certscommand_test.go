package agent

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/agent/cli/local"
	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/certs"
)

func runCerts(dir string, args ...string) error {
	cmd := local.Certs()
	cmd.SetOut(io.Discard)
	cmd.SetErr(io.Discard)
	cmd.SetArgs(append([]string{"--dir", dir}, args...))
	return cmd.Execute()
}

func issuedFiles(dir, host string) certs.Files {
	return certs.Files{Cert: filepath.Join(dir, host+".crt"), Key: filepath.Join(dir, host+".key"), CA: filepath.Join(dir, "ca.crt")}
}

func TestCertsRefusesBadInput(t *testing.T) {
	dir := t.TempDir()
	refused := func(files int, args ...string) {
		t.Helper()
		err := runCerts(dir, args...)
		if left, _ := os.ReadDir(dir); !errors.Is(err, wire.ErrInvalidArgument) || len(left) != files {
			t.Errorf("%q: %v, and %d files", args, err, len(left))
		}
	}
	for _, bad := range []string{"ca", "", "a/b", "a:5000", "--days=0"} {
		refused(0, "good", bad)
	}
	if err := errors.Join(runCerts(dir, "a"), os.Remove(filepath.Join(dir, "ca.key"))); err != nil {
		t.Fatal(err)
	}
	refused(5, "b")
}

func TestTLSKeyOfAnotherCertificateIsRefused(t *testing.T) {
	dir := t.TempDir()
	if err := runCerts(dir, "a.example", "b.example"); err != nil {
		t.Fatal(err)
	}

	own, other := issuedFiles(dir, "a.example"), issuedFiles(dir, "b.example")
	err := config.CheckTLSFiles(&config.Config{TLSCertFile: own.Cert, TLSKeyFile: other.Key, TLSCAFile: own.CA})
	if err == nil || wire.AsError(err).Field != certs.KeyField {
		t.Errorf("got %v, want an error in the field %s", err, certs.KeyField)
	}
}
