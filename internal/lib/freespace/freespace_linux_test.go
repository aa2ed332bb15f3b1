package freespace

import (
	"errors"
	"io/fs"
	"path/filepath"
	"testing"
)

func TestSpaceOfADiskIsWithinItsSize(t *testing.T) {
	if got, err := Of(t.TempDir()); err != nil || got.Free <= 0 || got.Free > got.Size {
		t.Errorf("got %+v and %v, want free space within the size", got, err)
	}
}

func TestSpaceThatIsUnknownIsNotFull(t *testing.T) {
	for path, wantErr := range map[string]error{
		"/proc":                               nil, // it has no size
		filepath.Join(t.TempDir(), "missing"): fs.ErrNotExist,
	} {
		if got, err := Of(path); got != (Space{Free: Unlimited}) || !errors.Is(err, wantErr) {
			t.Errorf("%s: got %+v and %v, want no size, unlimited space and %v", path, got, err, wantErr)
		}
	}
}
