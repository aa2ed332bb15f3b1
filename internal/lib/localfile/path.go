package localfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

const folderPrefix = "framedb-local-"

// errInUse is returned when another Path holds a folder's lock.
var errInUse = errors.New("the folder is in use")

// Path is a path in a temporary folder of its own, or that of an original. It ends as its key does,
// because many libraries choose the format by the extension.
type Path struct {
	Name   string
	folder string   // the temporary folder; empty for an original
	lock   *os.File // shows that the folder is in use; nil if the system has no locks

	linked *os.File // the descriptor that the link leads to, if the Path has opened it
}

// NewPath returns a path that does not exist yet. The caller must call Remove.
func NewPath(key string) (*Path, error) {
	for {
		folder, err := os.MkdirTemp("", folderPrefix)
		if err != nil {
			return nil, explain(err)
		}

		held, err := lock(folder)
		if _, missing := os.Stat(folder); err != errInUse && !errors.Is(missing, fs.ErrNotExist) {
			return &Path{Name: filepath.Join(folder, fileName(key)), folder: folder, lock: held}, nil
		}
		held.Close() // another process has taken the folder for a leftover
	}
}

// fileName returns the last part of a key, without the characters that libraries take for patterns or protocols.
func fileName(key string) string {
	name := strings.Map(func(r rune) rune {
		if (r >= 'a' && r <= 'z') || (r >= 'A' && r <= 'Z') || (r >= '0' && r <= '9') || r == '.' || r == '-' {
			return r
		}
		return '_'
	}, key[strings.LastIndex(key, "/")+1:])

	if strings.Trim(name, ".") == "" {
		return "object"
	}
	return name
}

// Remove removes the temporary folder, if there is one.
func (p *Path) Remove() error {
	if p.folder == "" {
		return nil
	}

	defer p.lock.Close()
	defer p.linked.Close()
	return os.RemoveAll(p.folder)
}

// RemoveLeftovers removes the folders of this user's processes that were killed.
func RemoveLeftovers() {
	entries, _ := os.ReadDir(os.TempDir())
	for _, entry := range entries {
		if !strings.HasPrefix(entry.Name(), folderPrefix) {
			continue
		}

		folder := filepath.Join(os.TempDir(), entry.Name())
		if held, err := lock(folder); err == nil {
			os.RemoveAll(folder)
			held.Close()
		}
	}
}
