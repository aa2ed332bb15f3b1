package cli

import (
	"bytes"
	"image"
	"image/png"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/agent/cli/clitest"
	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/ingest"
)

func gray(w, h int) []byte {
	var b bytes.Buffer
	if err := png.Encode(&b, image.NewGray(image.Rect(0, 0, w, h))); err != nil {
		panic(err)
	}
	return b.Bytes()
}

func TestIngestSplitsImages(t *testing.T) {
	f := newFakeAPI(t)
	f.AcceptFrames(clitest.AcceptedLine, `{"frame":"cam-1?0?0__2","level":"durable","duplicate":true}`)
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "a.png"), append(gray(6, 4), gray(3, 2)...), 0o600); err != nil {
		t.Fatal(err)
	}
	o := clitest.Fixture{API: f}.Run(t, "ingest", "--source", "cam-1", "--ack", "replicated:1", "--count", "3", "--ttl", "5s", dir, "-o", "json")
	if o.Code != 0 || !strings.Contains(o.Stdout, `"frames": 2`) || !strings.Contains(o.Stdout, `"duplicates": 1`) {
		t.Fatalf("exit %d: %s %s", o.Code, o.Stdout, o.Stderr)
	}
	frames, query := f.ReceivedFrames(t)
	if len(frames) != 2 || query != "ack=replicated%3A1" {
		t.Fatalf("sent %+v with %q", frames, query)
	}
	for i, size := range []string{"6x4", "3x2"} {
		if got := frames[i]; got.Sizes[0].Name != size || *got.Count != 3 || got.TTL != 5e9 || got.ID == "" {
			t.Errorf("frame %d is %+v", i, got)
		}
	}
	if frames[0].ID == frames[1].ID {
		t.Error("two frames have one ID")
	}
}

func TestIngestSendsRawBytesWithGivenSize(t *testing.T) {
	f := newFakeAPI(t)
	f.AcceptFrames(clitest.AcceptedLine)
	if o := (clitest.Fixture{API: f, Stdin: "raw"}).Run(t, "ingest", "--source", "cam-1", "--size", "9x9", "-"); o.Code != 0 {
		t.Fatalf("exit %d: %s", o.Code, o.Stderr)
	}
	if frames, _ := f.ReceivedFrames(t); len(frames) != 1 || frames[0].Sizes[0].Name != "9x9" || string(frames[0].Sizes[0].Data) != "raw" {
		t.Errorf("sent %+v", frames)
	}
}

func TestIngestReportsRejectedFrames(t *testing.T) {
	f := newFakeAPI(t)
	f.AcceptFrames(`{"error":{"code":"invalid_argument","message":"no such size","field":"sizes"}}`)
	o := clitest.Fixture{API: f, Stdin: string(gray(2, 2))}.Run(t, "ingest", "--source", "cam-1", "-")
	if o.Code != command.ExitUsage || !strings.Contains(o.Stderr, "frame 1 was rejected: no such size") {
		t.Errorf("exit %d: %s", o.Code, o.Stderr)
	}
}

// Valid pictures after a damaged one are still sent.
func TestIngestSkipsDamagedPictures(t *testing.T) {
	f := newFakeAPI(t)
	f.AcceptFrames()
	var stream bytes.Buffer
	for _, n := range []int64{1, -1, 2} {
		frame := ingest.Frame{Count: &n, Sizes: []ingest.Size{{Name: "1x1", Data: []byte("x")}}}
		frame.Write(&stream)
	}
	dir := t.TempDir()
	for name, data := range map[string][]byte{
		"a.png": []byte("none"), "b.png": gray(2, 2), "c.png": nil,
		"d.frames": bytes.Replace(stream.Bytes(), []byte(`"count":-1`), []byte(`"count":{}`), 1),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	o := clitest.Fixture{API: f}.Run(t, "ingest", "--source", "cam-1", dir, "-o", "json")
	if o.Code != command.ExitUsage || !strings.Contains(o.Stderr, "a.png: ") || !strings.Contains(o.Stdout, `"failed": 3`) || !strings.Contains(o.Stderr, "c.png: it is empty") {
		t.Errorf("exit %d: %s %s", o.Code, o.Stdout, o.Stderr)
	}
	if frames, _ := f.ReceivedFrames(t); len(frames) != 3 || *frames[1].Count != 1 || *frames[2].Count != 2 {
		t.Errorf("sent %+v", frames)
	}
	o = clitest.Fixture{API: f}.Run(t, "ingest", "--source", "cam-1", filepath.Join(dir, "d.frames"))
	if !strings.Contains(o.Stderr, "d.frames: frame 2: count: ") {
		t.Errorf("exit %d: %s", o.Code, o.Stderr)
	}
	o = clitest.Fixture{API: f}.Run(t, "ingest", "--source", "cam-1", "--size", "1x1", filepath.Join(dir, "c.png"))
	if !strings.Contains(o.Stderr, "c.png is empty") {
		t.Errorf("exit %d: %s", o.Code, o.Stderr)
	}
}

func TestIngestRejectsBadArguments(t *testing.T) {
	f := newFakeAPI(t)
	for _, args := range []string{
		"ingest file", "ingest --source cam-1", "ingest --source cam-1 --ack maybe -", "ingest --source cam-1 --size big -",
		"ingest --source cam-1 --count -1 -", "ingest --source cam-1 --ttl -1s -", "ingest --format mpeg", "ingest status a b",
		"ingest --source cam-1 --rotate 45 -", "ingest --source cam-1 --fit crop -", "ingest --source cam-1 --hwaccel a/b -", "ingest --source cam-1 --keyframes -",
		"ingestion set cam-1 --camera rtsp://127.0.0.1:9 --rotate 45", "ingestion set cam-1 --camera rtsp://127.0.0.1:9 --record-only",
		"ingestion set cam-1 --record disk --record-only", "ingestion set cam-1 --camera rtsp://127.0.0.1:9 --record disk --record-only --fps 5",
		"ingestion set cam-1 --camera rtsps://127.0.0.1:9 --camera-ca-file ingest_test.go",
	} {
		if o := (clitest.Fixture{API: f, Stdin: "x"}).Run(t, strings.Fields(args)...); o.Code != command.ExitUsage {
			t.Errorf("%s: exit %d: %s", args, o.Code, o.Stderr)
		}
	}
	if frames, _ := f.ReceivedFrames(t); len(frames) != 0 {
		t.Errorf("sent %+v", frames)
	}
}
