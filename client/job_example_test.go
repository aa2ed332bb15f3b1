package client_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"

	"github.com/framedb/framedb/client"
)

// This example counts the words of each text in corpus/docs/. Start it as often, and on as many nodes,
// as you like: it processes only what has no result yet.
func ExampleClient_Job() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()

	c, err := client.New(client.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	job := c.Job("corpus", "words")
	opts := client.JobOptions{Folder: "docs/", Include: []string{"*.txt"}, Workers: 4}
	_, err = job.Run(ctx, opts, func(ctx context.Context, doc *client.JobItem) (client.JobResult, error) {
		text, err := doc.Bytes(ctx)
		words := len(strings.Fields(string(text)))
		return client.JobResult{Data: fmt.Append(nil, words), ContentType: "application/json"}, err
	})
	if err != nil {
		log.Fatal(err)
	}

	for result, err := range job.Results(ctx) {
		if err != nil {
			log.Fatal(err)
		}
		words, err := result.Bytes(ctx)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("%s has %s words\n", result.Key, words)
	}
}
