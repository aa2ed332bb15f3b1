package ingest

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/framedb/framedb/actors/ingest/spool"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

// fullDisk is a disk on which no file grows while full is set.
type fullDisk struct {
	spool.File
	full *atomic.Bool
}

func (f fullDisk) WriteAt(b []byte, at int64) (int, error) {
	if f.full.Load() {
		return 0, syscall.ENOSPC
	}
	return f.File.WriteAt(b, at)
}

type plainFile struct{ *os.File }

func (f plainFile) Datasync() error { return f.Sync() }

// Producers get ErrDiskFull, unless their frames do not need the disk.
func TestDiskFullErrorIsTypedAndClears(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	var full atomic.Bool
	fx := newFixture(t, func(c *Config) {
		c.open = func(path string) (spool.File, error) {
			f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
			return fullDisk{plainFile{f}, &full}, err
		}
	})
	one := func(n int, level ingest.Level) ingest.Result {
		t.Helper()
		r, err := fx.service.Ingest(t.Context(), source, []ingest.Frame{frame(source, n)}, Options{Level: level})
		if err != nil {
			t.Fatal(err)
		}
		return r[0]
	}
	fx.take(durable, frame(source, 0))
	fx.idle()
	full.Store(true)
	for n := range 2 { // the second call gets the cached error
		if r := one(n, durable); !errors.Is(r.Error, wire.ErrDiskFull) || r.Error.RetryAfter <= time.Second {
			t.Errorf("durable on a full disk: %+v", r.Error)
		}
	}
	fx.eventually("one that needs no disk is written", func() error {
		if r := one(1, master); r.Error != nil {
			return r.Error
		}
		return nil
	})
	fx.redis.Servers[0].Kill()
	if r := one(2, master); !errors.Is(r.Error, wire.ErrDiskFull) && !errors.Is(r.Error, wire.ErrOutcomeUnknown) || r.Error.RetryAfter <= 0 {
		t.Errorf("master, of which nobody knows: %+v", r.Error)
	}
	fx.eventually("it is told", func() error {
		if st := fx.service.Status(); len(st.Trouble) != 1 {
			return fmt.Errorf("%+v", st)
		}
		return nil
	})
	full.Store(false)
	fx.eventually("the disk takes frames again", func() error {
		if r := one(3, durable); r.Error != nil {
			return r.Error
		}
		return nil
	})
	fx.redis.Servers[0].Restart()
	fx.idle()
	if err := fx.checkStored(frame(source, 3), "1"); err != nil {
		t.Error(err)
	}
	fx.nothingDropped()
}

// A spool that cannot be opened does not block writes to a healthy instance.
func TestSpoolOpenFailureDoesNotBlockWrites(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	fx := newFixture(t, nil)
	blocked := filepath.Dir(spoolOf(fx.cfg.SpoolDir, partitionKey{source, OfTag("rack-1")}))
	if err := os.WriteFile(blocked, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	one := func(n int, level ingest.Level) ingest.Result {
		t.Helper()
		r, err := fx.service.Ingest(t.Context(), source, []ingest.Frame{frame(source, n)}, Options{Level: level})
		if err != nil {
			t.Fatal(err)
		}
		return r[0]
	}
	if r := one(1, durable); !errors.Is(r.Error, wire.ErrOverloaded) || r.Error.RetryAfter <= 0 {
		t.Errorf("durable: %+v", r)
	}
	fx.eventually("one that is not to be durable is written", func() error {
		if r := one(2, master); r.Error != nil {
			return r.Error
		}
		return nil
	})
	// Frames that stayed in memory during the outage are written from there.
	fx.redis.Servers[0].Kill()
	fx.take(received, frame(source, 3))
	fx.eventually("it cannot be written", func() error {
		if len(fx.service.Status().Trouble) == 0 {
			return errors.New("all is well")
		}
		return nil
	})
	fx.redis.Servers[0].Restart()
	fx.stored(3, 4)
	if err := os.Remove(blocked); err != nil {
		t.Fatal(err)
	}
	fx.eventually("durable is taken again", func() error {
		if r := one(4, durable); r.Error != nil {
			return r.Error
		}
		return nil
	})
	fx.idle()
	fx.nothingDropped()
}
