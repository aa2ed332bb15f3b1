// This program is built with the latest release. For each FrameDB ID of its arguments, it copies the
// object "today" to "go", and prints the listing. Then it passes a frame through the source "cam".
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

func main() {
	ctx := context.Background()
	db := must(client.Open(ctx, client.Config{}))
	defer db.Close()

	for _, id := range os.Args[1:] {
		store := must(db.Client().Objects(ctx, wire.FrameDBID(id)))
		object := must(store.Get(ctx, "today", objects.GetOptions{}))
		must(store.Put(ctx, "go", object, objects.PutOptions{}))
		object.Close()

		for _, o := range must(store.List(ctx, objects.ListOptions{Prefix: "go"})).Objects {
			fmt.Println(id, o.Key, o.Size)
		}
	}

	consumer := must(db.Consume(ctx, client.Consume{Sources: []string{"cam"}, Group: "go"}))
	defer consumer.Close()

	must(db.PutFrame(ctx, wire.NewFrameKey("cam", 0, 0, 1), map[string][]byte{"8x8": []byte("pixels")}, frames.PutOptions{}))
	fmt.Println(string(must(consumer.Take(ctx, 1))[0].Data))
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
