package client_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
)

// This example adds a camera as the source "gate", and waits for its first picture.
func ExampleClient_AddCamera() {
	c, err := client.New(client.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	settings := wire.CameraSettings{URL: "rtsp://192.0.2.7/main", FPS: new(5.0)}
	camera, err := c.AddCamera(context.Background(), "gate", wire.AddCamera{CameraSettings: settings}, 2*time.Minute)
	if err != nil {
		log.Fatal(err)
	}

	// A camera that sends no picture is not an error. It stays, so that you can correct it.
	if camera.Status.Cause != "" {
		log.Fatal("the camera is down: ", camera.Status.Cause)
	}
	fmt.Println(camera.Source, "is", camera.Status.State)
}

// This example is a stage that hands one frame of the camera on, with a label and a mask. The second
// consumer would normally be another program.
func ExampleFrame_ForwardData() {
	ctx := context.Background()
	db, err := client.Open(ctx, client.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()

	stage, err := db.Consume(ctx, client.Consume{Sources: []string{"gate"}, Group: "segmenter", Forward: true})
	if err != nil {
		log.Fatal(err)
	}
	defer stage.Close()

	reader, err := db.Consume(ctx, client.Consume{Sources: []string{"segmenter.*"}, Group: "painter"})
	if err != nil {
		log.Fatal(err)
	}
	defer reader.Close()

	// Small results go into the meta, and large ones into named data.
	frames, err := stage.Take(ctx, 1)
	if err != nil {
		log.Fatal(err)
	}
	data := map[string]*client.Value{"mask": {Bytes: make([]byte, 640*360)}}
	err = frames[0].ForwardData(ctx, map[string]string{"label": "person"}, data)
	if err != nil {
		log.Fatal(err)
	}

	// Named data is transferred only when a consumer asks for it.
	frames, err = reader.Take(ctx, 1)
	if err != nil {
		log.Fatal(err)
	}
	mask, err := frames[0].Get(ctx, "mask")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(frames[0].Source, "has a mask of", len(mask.Bytes), "bytes")

	err = frames[0].Ack(ctx)
	if err != nil {
		log.Fatal(err)
	}
}

// This example prints when the stage "segmenter" has seen a person at the gate in the last hour.
// The stage's results must be recorded; see [client.Client.StartStageRecording].
func ExampleRecording_Results() {
	c, err := client.New(client.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	now := time.Now()
	period := wire.Period{From: now.Add(-time.Hour), To: now}
	recording := c.OpenRecording("segmenter.gate")
	results, err := recording.Results(context.Background(), period, client.ResultsOptions{Label: "person"})
	if err != nil {
		log.Fatal(err)
	}
	defer results.Close()

	for result, err := range results.All() {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println("a person at", result.Origin, "at", result.Time.Format(time.TimeOnly))
	}
}
