package client_test

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// The examples need a local agent. TestClientExamplesRun in internal/test/system/consumers runs them,
// after it has prepared one with these commands:
//
//	framedb cluster create cameras
//	framedb source map camera-001 --groups --ref-count 1
//	framedb bucket create archive
//	framedb recording start --stage segmenter --to archive

// This example writes a frame, reads it on the same node and releases it.
func ExampleFrameDB_GetFramesFrom() {
	ctx := context.Background()
	db, err := client.Open(ctx, client.Config{}) // finds the agent of this machine
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()

	// Write directly to Redis, with a reference count.
	frame := wire.NewFrameKey("camera-001", 0, 0, 7) // source, its two counters, number of the frame
	if _, err = db.PutFrame(ctx, frame, map[string][]byte{"608x608": []byte("a JPEG")}, frames.PutOptions{}); err != nil {
		log.Fatal(err)
	}

	// Read directly from Redis, through its unix socket if it is local.
	batch, err := db.GetFramesFrom(ctx, "camera-001", []string{frame.Data("608x608")})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(len(batch.Frames[0].Data))
	batch.Release()

	// The frame is deleted when its count reaches zero.
	if _, err = db.DecrBatchKeys(ctx, "camera-001", []wire.Decrement{{Key: frame.Count(), By: 1}}); err != nil {
		log.Fatal(err)
	}
}

// This example writes a frame in two sizes, with fields for its consumers.
func ExampleFrameDB_PutFrame() {
	ctx := context.Background()
	db, err := client.Open(ctx, client.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()

	frame := wire.NewFrameKey("camera-001", 0, 0, 8)
	sizes := map[string][]byte{"1920x1080": []byte("a large JPEG"), "608x608": []byte("a small JPEG")}
	stored, err := db.PutFrame(ctx, frame, sizes, frames.PutOptions{Time: time.Now(), Meta: `{"gate": "north"}`})
	if err != nil {
		log.Fatal(err)
	}
	for _, mapping := range stored {
		fmt.Println("stored in", mapping.Cluster)
	}
}

// This example repeats a write, as a program does after an unknown outcome. The frame is
// stored once.
func ExampleFrameDB_StoreOnce() {
	ctx := context.Background()
	db, err := client.Open(ctx, client.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()

	batch := []ingest.Frame{{
		Key:   wire.NewFrameKey("camera-001", 0, 0, 9),
		Sizes: []ingest.Size{{Name: "608x608", Data: []byte("a JPEG")}},
	}}
	for range 2 {
		results, err := db.StoreOnce(ctx, "camera-001", batch, frames.PutOptions{})
		if err != nil {
			log.Fatal(err)
		}
		if results[0].Error != nil {
			log.Fatal(results[0].Error)
		}
		fmt.Println("duplicate:", results[0].Duplicate) // false, then true
	}
}

// This example hands a frame to the agent, which chooses its key and syncs it to disk.
func ExampleClient_Ingest() {
	ctx := context.Background()
	db, err := client.Open(ctx, client.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()

	batch := []ingest.Frame{{Sizes: []ingest.Size{{Name: "608x608", Data: []byte("a JPEG")}}}}
	durable := client.IngestOptions{Level: ingest.Level{Promise: ingest.Durable}}
	results, err := db.Client().Ingest(ctx, "camera-001", batch, durable)
	if err != nil {
		log.Fatal(err)
	}
	for _, result := range results {
		if result.Error != nil {
			log.Fatal(result.Error)
		}
		fmt.Println(result.Frame, result.Level)
	}
}

// This example sends frames without waiting for each result.
func ExampleClient_IngestStream() {
	ctx := context.Background()
	db, err := client.Open(ctx, client.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()

	stream := db.Client().IngestStream(ctx, "camera-001", client.IngestOptions{}, func(result ingest.Result) {
		if result.Error != nil {
			log.Println("frame refused:", result.Error)
		}
	})
	for i := range 100 {
		data := fmt.Appendf(nil, "JPEG %d", i) // the stream uses the bytes until their result arrives
		if err := stream.Send(ingest.Frame{Sizes: []ingest.Size{{Name: "608x608", Data: data}}}); err != nil {
			log.Fatal(err)
		}
	}
	if err := stream.Close(); err != nil { // waits for the last result
		log.Fatal(err)
	}
}

// This example processes the newest frame of each camera until the program is told to stop.
func ExampleFrameDB_Consume() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	db, err := client.Open(ctx, client.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()

	consumer, err := db.Consume(ctx, client.Consume{Sources: []string{"camera-*"}, Group: "detector"})
	if err != nil {
		log.Fatal(err)
	}
	defer consumer.Close()
	for frame, err := range consumer.All() { // asking for the next frame acknowledges the previous one
		if ctx.Err() != nil {
			return // an unacknowledged frame returns to the group
		}
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(frame.Source, len(frame.Data), "bytes,", frame.Dropped, "frames missed")
	}
}

// This example reads a frame in the agent's shared memory.
func ExampleFrameDB_ViewFrames() {
	ctx := context.Background()
	db, err := client.Open(ctx, client.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()

	key := wire.NewFrameKey("camera-001", 0, 0, 8).Data("1920x1080")
	view, err := db.ViewFrames(ctx, "camera-001", []string{key}, client.ViewOptions{})
	if err != nil {
		log.Fatal(err)
	}
	defer view.Release() // the data is read-only, and valid until then
	if frame := view.Frames[0]; frame.Missing {
		fmt.Println("the frame was deleted, or never written")
	} else {
		fmt.Println(len(frame.Data), "bytes")
	}
}

// This example stores an object in the bucket "archive" and reads it back.
func ExampleClient_Objects() {
	ctx := context.Background()
	db, err := client.Open(ctx, client.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()

	archive, err := db.Client().Objects(ctx, "archive")
	if err != nil {
		log.Fatal(err)
	}
	labels := strings.NewReader("person\ncar\n")
	if _, err = archive.Put(ctx, "models/labels.txt", labels, objects.PutOptions{ContentType: "text/plain"}); err != nil {
		log.Fatal(err)
	}

	r, err := archive.Get(ctx, "models/labels.txt", objects.GetOptions{})
	if err != nil {
		log.Fatal(err)
	}
	defer r.Close()
	if _, err = io.Copy(os.Stdout, r); err != nil { // fails if the object is damaged
		log.Fatal(err)
	}
}
