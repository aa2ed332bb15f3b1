package agent

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

func TestUsersDoNotMixTheirFiles(t *testing.T) {
	dir, service := t.TempDir(), os.Geteuid()
	lock := filepath.Join(dir, lockFile)
	if err := os.WriteFile(lock, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	says := func(err error, words ...string) {
		t.Helper()
		if err := containsAll(fmt.Sprint(err), words...); err != nil {
			t.Error(err)
		}
	}
	if service == 0 { // only root can set these cases up
		service = 12345
		says(checkOwner(dir, service), lock+" belongs to root", "chown -R")
		if err := errors.Join(checkOwner(dir, 0), os.Chown(lock, service, service)); err != nil {
			t.Fatal(err)
		}
		_, err := openDataDir(dir)
		says(err, "sudo -u")
		_, err = recoverIn(t, dir, "--voter", "n1=127.0.0.1:5001")
		says(err, "sudo -u")
	}
	says(checkOwner(dir, 0), "sudo -u "+userName(service))
	if err := checkOwner(dir, service); err != nil {
		t.Error(err)
	}
}
