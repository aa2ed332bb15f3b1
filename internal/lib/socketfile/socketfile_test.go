package socketfile

import (
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"testing"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestSocketKeepsItsNameOnlyInASharedDirectory(t *testing.T) {
	for mode, wantFiles := range map[fs.FileMode]int{0o755: 0, fs.ModeSticky | 0o777: 1} {
		dir, err := os.MkdirTemp("", "s")
		must(t, err)
		defer os.RemoveAll(dir)
		path := filepath.Join(dir, "agent.sock")

		for range 2 {
			l, err := Listen("unix", path)
			must(t, err)
			must(t, os.Chmod(dir, mode)) // as on Kubernetes, where the driver shares it later

			conn, err := net.Dial("unix", l.Addr().String())
			must(t, err)
			conn.Close()
			must(t, l.Close())

			if files, _ := os.ReadDir(dir); len(files) != wantFiles {
				t.Errorf("mode %v: got %v after Close, want %d files", mode, files, wantFiles)
			}
		}
	}
}

func TestReserveTakesAFreeNameAndSparesOurListener(t *testing.T) {
	dir, err := os.MkdirTemp("", "s")
	must(t, err)
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "agent.sock")

	must(t, Reserve(path))
	if l, err := net.Listen("unix", path); err == nil {
		l.Close()
		t.Fatal("got a listener, want the name taken")
	}

	l, err := Listen("unix", path)
	must(t, err)
	defer l.Close()
	must(t, Reserve(path))

	conn, err := net.Dial("unix", path)
	must(t, err)
	conn.Close()
}
