package client_test

import (
	"context"
	"fmt"
	"log"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
)

// This example writes a frame, reads it on the same node and releases it.
func Example() {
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
