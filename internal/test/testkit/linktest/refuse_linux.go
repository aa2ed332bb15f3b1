package linktest

import (
	"context"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/internal/lib/retry"
)

// leaseRenewal is well below the 45 s after which Linux ends a lease that an open has met.
const leaseRenewal = 20 * time.Second

// Refuse lets each open of a file fail that does not wait, also for root, until repair is called or the
// test ends. The file keeps its stamp. It holds a lease on it.
func (o *Origin) Refuse(name string) (repair func()) {
	o.t.Helper()
	f, err := os.Open(o.Join(name))
	if err == nil {
		err = setLease(f, unix.F_WRLCK)
	}
	if err != nil {
		o.t.Fatal(err)
	}

	ctx, stop := context.WithCancel(context.Background())
	var renewing sync.WaitGroup
	renewing.Go(func() {
		defer f.Close()
		for retry.Sleep(ctx, leaseRenewal) {
			setLease(f, unix.F_UNLCK)
			setLease(f, unix.F_WRLCK)
		}
	})

	repair = func() {
		stop()
		renewing.Wait()
	}
	o.t.Cleanup(repair)
	return repair
}

func setLease(f *os.File, kind int) error {
	_, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, kind)
	return err
}
