package clusters

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

const (
	// notesEnv names the folder in which a bookkeeper and its test leave each other empty files.
	notesEnv = "FRAMEDB_TEST_NOTES"
	// faultsNote allows calls to fail. The bookkeeper then repeats them.
	faultsNote = "faults"

	firstCount = 1_000_000
)

// bookkeeper is a program whose round n puts an object, gets it, and lowers one count to firstCount-n.
type bookkeeper struct {
	db       *client.FrameDB
	store    *objects.Store
	frame    wire.FrameKey
	replicas int
}

func keepBooks(ctx context.Context, source string, replicas int) (err error) {
	b := &bookkeeper{frame: wire.NewFrameKey(wire.SourceID(source), 0, 0, 1), replicas: replicas}
	if b.db, err = client.Open(ctx, client.Config{}); err != nil {
		return err
	}
	if b.store, err = b.db.Client().Objects(ctx, "wide"); err != nil {
		return err
	}
	if _, err := b.db.Client().WriteFrame(ctx, b.frame, "8x8", "", firstCount, pictureOf(1)); err != nil {
		return err
	}
	go b.noteMappings(ctx)

	rounds := writeFrames(func(n uint64) error {
		insist(func() error { return b.put(ctx, n) })
		insist(func() error { return b.check(ctx, n) })
		insist(func() error { return b.decrement(ctx, n) })
		return nil
	})

	for n := uint64(1); n <= rounds; n++ {
		insist(func() error { return b.check(ctx, n) })
		fmt.Println("took", n)
	}
	return nil
}

// insist repeats a call until it succeeds. An error without faultsNote fails the test.
func insist(call func() error) {
	for tick := time.Tick(100 * time.Millisecond); ; <-tick {
		err := call()
		if err == nil {
			return
		}

		var report io.Writer = os.Stdout
		if _, missing := os.Stat(notePath(faultsNote)); missing == nil {
			report = os.Stderr
		}
		fmt.Fprintln(report, time.Now().Format(time.StampMilli), err)
	}
}

func notePath(name string) string { return os.Getenv(notesEnv) + "/" + name }

func orderKey(n uint64) objects.Key { return objects.Key(fmt.Sprintf("orders/2026/%08d.json", n)) }

func (b *bookkeeper) put(ctx context.Context, n uint64) error {
	_, err := b.store.Put(ctx, orderKey(n), strings.NewReader(fmt.Sprint(n)), objects.PutOptions{Replicas: b.replicas})
	return err
}

func (b *bookkeeper) check(ctx context.Context, n uint64) error {
	got, _, err := b.store.ReadAll(ctx, orderKey(n), 100)
	if err != nil && !errors.Is(err, wire.ErrNotFound) {
		return err
	}
	if string(got) != fmt.Sprint(n) {
		fmt.Printf("got %q, %v for the acknowledged object %d\n", got, err, n)
	}
	return nil
}

func (b *bookkeeper) decrement(ctx context.Context, n uint64) error {
	ctx = client.WithRequestID(ctx, wire.RequestID(fmt.Sprint("round-", n)))
	batch := []wire.Decrement{{Key: b.frame.Count(), By: 1, Sizes: []string{"8x8"}}}

	results, err := b.db.DecrBatchKeysWith(ctx, b.frame.Source(), batch, frames.DecrementOptions{Replicas: b.replicas})
	if want := int64(firstCount - n); err == nil && results[0].Remaining != want {
		fmt.Printf("got %+v, want the count %d\n", results[0], want)
	}
	return err
}

// noteMappings leaves a note with the name of each source that both its watch and a read have shown.
func (b *bookkeeper) noteMappings(ctx context.Context) {
	api := b.db.Client()
	for event, err := range api.Watch(ctx, 0, wire.TableMappings) {
		if source, _, isMapping := strings.Cut(event.Key, "/"); isMapping {
			insist(func() error {
				_, err := api.Source(ctx, wire.SourceID(source))
				return err
			})
			err = os.WriteFile(notePath(source), nil, 0o600)
		}
		if err != nil {
			fmt.Println("watch:", err)
		}
	}
}
