package launcher

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/netfs"
	"github.com/framedb/framedb/internal/lib/personal"
)

// temporaryPrefix begins the names of the temporary agents' homes.
const temporaryPrefix = "framedb-temporary-"

// MakeTemporary returns a new home in the first directory for temporary files that is local and can be written.
// It removes what killed agents have left there.
//
// Errors: ErrUnavailable.
func MakeTemporary() (personal.Home, error) {
	var reasons []string
	for _, parent := range []string{os.TempDir(), "/tmp", "/var/tmp", "/dev/shm"} {
		home, err := makeTemporaryIn(parent)
		if err == nil {
			return home, nil
		}
		reasons = append(reasons, err.Error())
	}

	return "", wire.Errorf(wire.CodeUnavailable,
		"there is no place for its data (%s): set TMPDIR to a directory on a local disk", strings.Join(reasons, "; "))
}

func makeTemporaryIn(parent string) (personal.Home, error) {
	if !filepath.IsAbs(parent) || netfs.IsRemote(parent) {
		return "", fmt.Errorf("%s is not an absolute path on a local disk", parent)
	}

	entries, _ := os.ReadDir(parent) // a directory may allow only writing
	for _, entry := range entries {
		home := personal.Home(filepath.Join(parent, entry.Name()))
		if strings.HasPrefix(entry.Name(), temporaryPrefix) && isAbandoned(home) {
			RemoveTemporary(home) // the next agent tries again
		}
	}

	dir, err := os.MkdirTemp(parent, temporaryPrefix)
	return personal.Home(dir), err
}

// isAbandoned reports whether an agent of this user has had a home, and has ended. Claim writes the token after it
// has taken the lock, so an agent that is just starting does not count.
func isAbandoned(home personal.Home) bool {
	if personal.CheckOwn(string(home)) != nil {
		return false
	}
	if _, err := home.Token(); err != nil {
		return false
	}

	_, isRunning, err := findAgent(home)
	return err == nil && !isRunning
}

// RemoveTemporary deletes a home of MakeTemporary, and its sockets.
func RemoveTemporary(home personal.Home) error {
	return errors.Join(os.RemoveAll(home.SocketDir()), os.RemoveAll(string(home)))
}
