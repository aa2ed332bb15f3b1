package client_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// This example creates the bucket "corpus" on the agent's node, and stores a text in it.
func ExampleClient_CreateBucket() {
	ctx := context.Background()
	c, err := client.New(client.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	// The call returns as soon as the bucket is ready.
	_, err = c.CreateBucket(ctx, wire.CreateBucket{Name: "corpus", Size: "10Gi"}, 5*time.Minute)
	if err != nil {
		log.Fatal(err)
	}

	corpus, err := c.Objects(ctx, "corpus")
	if err != nil {
		log.Fatal(err)
	}

	text := strings.NewReader("the cat sleeps")
	info, err := corpus.Put(ctx, "docs/cat.txt", text, objects.PutOptions{ContentType: "text/plain"})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(info.Key, "has", info.Size, "bytes")
}

// This example gets an object as a file, for a library that wants a path. The path is a link to
// the agent's file if this program cannot change that, and otherwise a copy.
func ExampleClient_LocalObject() {
	c, err := client.New(client.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	object, err := c.LocalObject(context.Background(), "corpus", "docs/cat.txt", client.LocalOptions{})
	if err != nil {
		log.Fatal(err)
	}
	defer object.Close() // the path is valid until then

	text, err := os.ReadFile(object.Path)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(string(text))
}

// This example shows the directory /mnt/photos as the folder photos/ of the bucket "corpus", without a
// copy. The agent must have the directory in its setting origins, or run with --dev.
func ExampleClient_CreateLink() {
	ctx := context.Background()
	c, err := client.New(client.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	// The call creates the bucket if there is none.
	spec := wire.LinkSpec{Folder: "photos/", Origin: "/mnt/photos", Exclude: []string{"*.tmp"}}
	if _, err := c.CreateLink(ctx, "corpus", spec, 5*time.Minute); err != nil {
		log.Fatal(err)
	}

	// A job could begin now. A listing is complete only after the first scan.
	links, err := c.ScanLinks(ctx, "corpus", wire.ScanLinks{Folder: "photos/", IfNew: true}, nil)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("the link shows", links[0].Scan.Files, "files")

	photo, err := c.LocalObject(ctx, "corpus", "photos/1.jpg", client.LocalOptions{})
	if err != nil {
		log.Fatal(err)
	}
	defer photo.Close()     // the original stays
	fmt.Println(photo.Path) // /mnt/photos/1.jpg
}
