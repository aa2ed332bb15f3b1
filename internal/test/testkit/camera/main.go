// Command camera is a test application. It writes a frame every 50 ms, reads it back, and
// serves statistics on :8080. It is configured by the usual client variables and by
// SOURCE, which must name a mapped source.
package main

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

func main() {
	log := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug}))
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	j := newJournal()
	go serve(log, j)
	writer, err := open(ctx, log)
	if err != nil {
		return // a signal stopped the program
	}
	defer writer.Close()
	reader, err := open(ctx, log)
	if err != nil {
		return
	}
	defer reader.Close()
	c := &camera{
		source: wire.SourceID(os.Getenv("SOURCE")), restarts: uint64(time.Now().UnixMilli()),
		writer: writer, reader: reader, journal: j, log: log, written: make(chan uint64, 4096),
	}
	var writing sync.WaitGroup
	writing.Go(func() { c.write(ctx) })
	c.read(ctx)
	writing.Wait()
}

// open retries until the agent answers, because this program may start first.
func open(ctx context.Context, log *slog.Logger) (*client.FrameDB, error) {
	for {
		db, err := client.Open(ctx, client.Config{Logger: log})
		if err == nil {
			return db, nil
		}
		log.Warn("trying again", "err", err)
		if !retry.Sleep(ctx, pauseBetween) {
			return nil, ctx.Err()
		}
	}
}

// serve answers GET / with the journal. GET /?anew=true also resets it.
func serve(log *slog.Logger, j *journal) {
	err := http.ListenAndServe(":8080", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		now := j.sample(r.URL.Query().Get("anew") != "")
		if err := json.NewEncoder(w).Encode(now); err != nil {
			log.Warn("who asked did not wait", "err", err)
		}
	}))
	log.Error("cannot tell how it goes", "err", err)
	os.Exit(1)
}
