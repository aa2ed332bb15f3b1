package runtest

import (
	"context"
	"fmt"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

// Group returns the full name of one of the fixture's groups.
func (fx *Fixture) Group(name string) wire.GroupName {
	return wire.GroupName(fx.Source) + "-" + wire.GroupName(name)
}

// Join starts a consumer with UntilEnd. The empty name gives a private group.
func (fx *Fixture) Join(group string, in client.Consume) *client.Consumer {
	fx.T.Helper()
	in.Sources = append(in.Sources, string(fx.Source))
	in.UntilEnd = true
	if group != "" {
		in.Group = fx.Group(group)
	}
	return fx.Consume(in)
}

// Consume starts a consumer that ends with the test.
func (fx *Fixture) Consume(in client.Consume) *client.Consumer {
	fx.T.Helper()
	ctx, cancel := context.WithTimeout(fx.T.Context(), 3*testkit.PollTimeout)
	fx.T.Cleanup(cancel)
	c, err := fx.DB.Consume(ctx, in)
	fx.Must(err)
	fx.T.Cleanup(func() { c.Close() })
	return c
}

// Stage starts a consumer with UntilEnd that reads what another group forwards, or the source if after is empty.
func (fx *Fixture) Stage(group, after string, forward bool) *client.Consumer {
	fx.T.Helper()
	if after == "" {
		return fx.Join(group, client.Consume{Forward: forward})
	}
	return fx.Consume(client.Consume{Sources: []string{string(fx.Group(after)) + ".*"}, Group: fx.Group(group), Forward: forward, UntilEnd: true})
}

// Behind returns the source to which a stage forwards.
func (fx *Fixture) Behind(group string) wire.SourceID {
	return wire.Stage{Group: fx.Group(group), Origin: fx.Source}.Source()
}

// Leave closes the only consumer of group g.
func (fx *Fixture) Leave(c *client.Consumer) {
	c.Close()
	testkit.Until(fx.T, "the consumer has left", testkit.Holds(func() bool {
		return fx.Redis().Exists(fx.T.Context(), "framedb:members:"+string(fx.Group("g"))).Val() == 0
	}))
}

// TakeOne takes the next frame.
func (fx *Fixture) TakeOne(c *client.Consumer) *client.Frame {
	fx.T.Helper()
	got, err := c.Take(fx.T.Context(), 1)
	fx.Must(err)
	return got[0]
}

// Drain checks that the frames from first on come in order, and returns the next number and the end.
func Drain(c *client.Consumer, first int) (int, error) {
	for f, err := range c.All() {
		if err != nil {
			return first, err
		}
		if string(f.Data) != fmt.Sprint("frame ", first) || f.Dropped > 0 {
			return first, fmt.Errorf("got %q with %d dropped, want frame %d", f.Data, f.Dropped, first)
		}
		first++
	}
	return first, nil
}

// WantAll checks that a loop gets the frames from first to before n, and then a clean end.
func (fx *Fixture) WantAll(c *client.Consumer, first, n int) {
	fx.T.Helper()
	if next, err := Drain(c, first); next != n || err != nil {
		fx.T.Fatalf("the consumer ended at frame %d of %d: %v", next, n, err)
	}
}

// WantFailure checks that a loop gets the frames from first to before end, and then the failure.
func (fx *Fixture) WantFailure(c *client.Consumer, first, end int, reason string) {
	fx.T.Helper()
	next, err := Drain(c, first)
	fx.ExpectError(err, client.ErrRunFailed, reason)
	if next != end {
		fx.T.Fatalf("the loop ended at frame %d, want %d", next, end)
	}
}

// ForwardAll forwards the frames of a loop in the background.
func ForwardAll(t *testing.T, c *client.Consumer) (wait func() error) {
	var loop errgroup.Group
	loop.Go(func() error {
		for f, err := range c.All() {
			if err == nil {
				err = f.Forward(t.Context(), nil)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	return loop.Wait
}
