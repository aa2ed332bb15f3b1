package arena

import (
	"bytes"
	"errors"
	"io"
	"runtime/debug"
	"testing"

	"golang.org/x/sys/unix"
)

func TestOutboxSurvivesAnUnsealedFileThatShrinks(t *testing.T) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true)) // a mapping beyond the file's end would raise SIGBUS
	fd, err := unix.MemfdCreate("outbox", unix.MFD_CLOEXEC|unix.MFD_ALLOW_SEALING)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fd)
	want, got := bytes.Repeat([]byte("x"), 1<<20), make([]byte, 1<<20)
	var o Outbox
	defer o.Close()
	_, err = unix.Write(fd, want)
	if err := errors.Join(err, o.Open(fd), o.Read(got, 0), unix.Ftruncate(fd, 0)); err != nil || !bytes.Equal(got, want) {
		t.Fatalf("the first offer: %v", err)
	}
	if err := o.Read(got, 0); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("the second offer: %v", err)
	}
}
