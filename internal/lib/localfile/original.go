package localfile

import (
	"os"
	"path"
	"path/filepath"
)

// OriginalPath returns the path of a linked file that the agent has passed as the original. It returns
// nil if this program cannot open that file by its name. The caller must call Remove, which leaves the
// file alone.
//
// The path is the file's own. Behind a symbolic link that may have another extension than the key, so
// it is a temporary link then.
func OriginalPath(file *os.File, key string) (*Path, error) {
	name := nameOf(file)
	if name == "" {
		return nil, nil
	}
	if filepath.Base(name) == path.Base(key) {
		return &Path{Name: name}, nil
	}

	p, err := NewPath(key)
	if err != nil {
		return nil, err
	}
	if err := os.Symlink(name, p.Name); err != nil {
		p.Remove()
		return nil, explain(err)
	}
	return p, nil
}
