package linktest

import (
	"errors"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/internal/test/testkit"
)

// WriteTwins is like WriteAll, but gives all files one time, as a tar may.
func (o *Origin) WriteTwins(texts map[string]string) {
	o.t.Helper()
	o.Change(func() error {
		shared := o.clock.Add(time.Second)
		for name, text := range texts {
			if err := errors.Join(o.writeLocked(o.Join(name), text), os.Chtimes(o.Join(name), shared, shared)); err != nil {
				return err
			}
		}
		return nil
	})
}

// Swap exchanges the names of two files, as three calls of mv do.
func (o *Origin) Swap(a, b string) {
	o.t.Helper()
	o.Change(func() error {
		a, b, aside := o.Join(a), o.Join(b), o.Join(".aside")
		return errors.Join(awaitTick(a), awaitTick(b), os.Rename(a, aside), os.Rename(b, a), os.Rename(aside, b))
	})
}

// ChangeCtime calls f with the path of a file, at a time that differs from the file's ctime.
func (o *Origin) ChangeCtime(name string, f func(path string) error) {
	o.t.Helper()
	o.Change(func() error { return errors.Join(awaitTick(o.Join(name)), f(o.Join(name))) })
}

// awaitTick returns when a change would give the file another ctime. The clock of files has steps of some milliseconds.
func awaitTick(path string) error {
	probe, err := os.CreateTemp("", "tick")
	if err != nil {
		return err
	}
	defer os.Remove(probe.Name())
	defer probe.Close()

	return testkit.Try(testkit.PollTimeout, func() error {
		var file, now unix.Stat_t
		if err := errors.Join(probe.Chmod(0o600), unix.Stat(probe.Name(), &now), unix.Stat(path, &file)); err != nil {
			return err
		}
		if now.Ctim.Nano() <= file.Ctim.Nano() {
			return errors.New("the clock of files stands still")
		}
		return nil
	})
}
