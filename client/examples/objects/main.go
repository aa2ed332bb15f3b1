// Command objects stores an object in the bucket "archive", and prints it. docs/store/quickstart.md
// shows how to start an agent and create that bucket.
package main

import (
	"context"
	"io"
	"log"
	"os"
	"strings"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
)

func main() {
	ctx := context.Background()
	c, err := client.New(client.Config{})
	check(err)
	defer c.Close()

	store, err := c.Objects(ctx, "archive") // or the name of a cluster
	check(err)
	_, err = store.Put(ctx, "notes/1.txt", strings.NewReader("hello\n"), objects.PutOptions{})
	check(err)

	note, err := store.Get(ctx, "notes/1.txt", objects.GetOptions{})
	check(err)
	defer note.Close()
	_, err = io.Copy(os.Stdout, note)
	check(err)
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
