package freespace

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestSpaceIsInBytes(t *testing.T) {
	dir := t.TempDir()
	var fs unix.Statfs_t
	if err := unix.Statfs(dir, &fs); err != nil {
		t.Fatal(err)
	}

	// Other programs write meanwhile, so only the magnitude is certain.
	want := int64(fs.Bavail) * int64(fs.Bsize)
	if got, err := Of(dir); err != nil || got.Free < want/100 {
		t.Errorf("got %+v and %v, want about %d free bytes", got, err, want)
	}
}
