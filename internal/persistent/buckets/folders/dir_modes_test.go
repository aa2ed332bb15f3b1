package folders

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/persistent/bodies"
)

func TestDirBecomesReachableOnlyIfThatExposesNothingElse(t *testing.T) {
	t.Parallel()
	type modes = map[string]fs.FileMode

	for name, c := range map[string]struct{ before, want modes }{
		"as the agent has made it": {
			want: modes{".": 0o711, "a": 0o711, "a/00": 0o711, "a/01": 0o700, "a/bucket": 0o600, "b": 0o700, "notes": 0o600},
		},
		"beside a readable file":   {before: modes{"notes": 0o644}, want: modes{".": 0o700}},
		"beside a listable bucket": {before: modes{"b": 0o755}, want: modes{".": 0o700}},
		"with a listable folder":   {before: modes{"a/01": 0o755}, want: modes{"a": 0o700}},
		"with a group's mode":      {before: modes{".": 0o750}, want: modes{".": 0o750}},
	} {
		t.Run(name, func(t *testing.T) {
			root := filepath.Join(t.TempDir(), "bodies")
			dir := &Dir{path: filepath.Join(root, "a")}

			err := errors.Join(dir.Create(), os.Mkdir(filepath.Join(root, "b"), 0o700),
				os.WriteFile(filepath.Join(root, "notes"), nil, 0o600))
			for path, mode := range c.before {
				err = errors.Join(err, os.Chmod(filepath.Join(root, path), mode))
			}
			if err != nil {
				t.Fatal(err)
			}

			dir.MakeReachable(bodies.Name{})
			for path, want := range c.want {
				if info, err := os.Stat(filepath.Join(root, path)); err != nil || info.Mode().Perm() != want {
					t.Errorf("%s: got %v and %v, want the mode %v", path, info, err, want)
				}
			}
		})
	}
}

func TestDirErrorsOfTheDiskNameNoBody(t *testing.T) {
	t.Parallel()
	dir, name := &Dir{path: t.TempDir(), limit: noDiskLimit}, bodies.Name{1, 2, 3}
	if err := os.WriteFile(filepath.Dir(dir.pathOf(name)), nil, 0o600); err != nil {
		t.Fatal(err)
	}

	_, err := dir.File(name, 1)
	if text := fmt.Sprint(err); strings.Contains(text, name.String()) || !strings.Contains(text, dir.path) {
		t.Errorf("got %q, want the folder without the body's name", text)
	}
}
