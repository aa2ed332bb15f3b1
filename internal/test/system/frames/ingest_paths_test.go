package frames

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"mime/multipart"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/agent/cli"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/picturetest"
)

// sample is a realistic input and the frames expected from it.
type sample struct {
	name, media string
	data        []byte
	sizes       []string // sizes of the intact pictures, in order
	failure     bool     // part of the input is not a valid frame
}

func samples() []sample {
	jpeg := picturetest.JPEG
	join := func(parts ...any) []byte {
		var b bytes.Buffer
		for _, p := range parts {
			fmt.Fprintf(&b, "%s", p)
		}
		return b.Bytes()
	}
	part := func(data []byte) string {
		return fmt.Sprintf("Content-Type: image/jpeg\r\nContent-Length: %d\r\n\r\n%s\r\n--cam\r\n", len(data), data)
	}
	one := func(size string) []string { return []string{size} }
	return []sample{
		{"photo.jpg", "image/jpeg", picturetest.WithThumbnail(40, 30), one("40x30"), false},
		{"hdr.jpg", "image/jpeg", picturetest.HDR(40, 30), one("40x30"), false},
		{"trailer.jpg", "image/jpeg", join(jpeg(40, 30), "SEFHg\x00\x00\x00SEFT"), one("40x30"), false},
		{"two-lenses.jpg", "image/jpeg", join(jpeg(40, 30), "\x00\x00\x01\x0a\x08\x00\x00\x00DualShot", jpeg(8, 8), "SEFT"), one("40x30"), false},
		{"restarts.jpg", "image/jpeg", picturetest.WithRestarts(), one("30x20"), false},
		{"still.webp", "image/webp", picturetest.WebP(40, 30), one("40x30"), false},
		{"moving.gif", "image/gif", picturetest.GIF(9, 7), one("9x7"), false},
		{"half.jpg", "image/jpeg", jpeg(40, 30)[:1500], nil, true},
		{"photo.heic", "image/heic", join("\x00\x00\x00\x18ftypheic", strings.Repeat(" ", 99)), nil, true},
		{"camera.mjpeg", "video/x-motion-jpeg", join(jpeg(1, 9), make([]byte, 999), jpeg(2, 9), "text", jpeg(3, 9)), []string{"1x9", "2x9", "3x9"}, false},
		{"camera.mpjpeg", "multipart/x-mixed-replace;boundary=cam", join(part(jpeg(1, 9)), part(jpeg(2, 9))), []string{"1x9", "2x9"}, false},
		{"broken.mjpeg", "video/x-motion-jpeg", join(jpeg(1, 9), jpeg(40, 30)[:1500], jpeg(2, 9)), []string{"1x9", "2x9"}, true},
	}
}

// ingestPath is one way to ingest a sample into a source.
type ingestPath struct {
	name          string
	singlePicture bool // accepts a single picture and rejects input with several
	// ingest returns nil if all input was accepted. For asynchronous inputs, settled reports
	// the result later.
	ingest  func(source wire.SourceID, s sample) error
	settled func(source wire.SourceID, s sample) (done bool, err error)
}

// TestIngestPathsStoreSameFrames ingests each sample in every supported way.
func TestIngestPathsStoreSameFrames(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, "FRAMEDB_INGEST_MEMORY_BYTES=16777216")
	c, err := client.New(client.Config{Addrs: []string{"http://" + p.Addr()}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	p.Post("/cluster/createCluster", `{"clusterName": "c", "nodeTag": "node-1", "replicas": 1, "quorum": 1, "enableMetrics": false}`)
	testkit.Eventually(t, func() error { return p.CheckPhase("c", "ready") })
	rdb := redis.NewClient(&redis.Options{Network: "unix", Addr: p.RedisSocket("node-1"), Password: p.Password()})
	defer rdb.Close()

	all := samples()
	for e, in := range ingestPaths(t, p, c, rdb) {
		sourceOf := func(n int) wire.SourceID { return wire.SourceID(fmt.Sprintf("cam-%d-%d", e, n)) }
		errs := make([]error, len(all))
		for n, s := range all { // ingest all samples first, so that the inputs' pauses overlap
			source := sourceOf(n)
			if _, err := c.CreateMapping(t.Context(), source, wire.CreateMapping{NodeTag: "node-1"}); err != nil {
				t.Fatal(err)
			}
			errs[n] = in.ingest(source, s)
		}
		for n, s := range all {
			source, want, fails := sourceOf(n), s.sizes, s.failure
			if in.singlePicture && (len(want) != 1 || fails) {
				want, fails = nil, true
			}
			err := errs[n]
			if in.settled != nil && err == nil {
				testkit.Eventually(t, func() error {
					done := false
					if done, err = in.settled(source, s); !done || fails && err == nil { // the failure is reported a moment later
						return fmt.Errorf("%s by %s is not taken yet", s.name, in.name)
					}
					return nil
				})
			}
			if (err != nil) != fails {
				t.Errorf("%s by %s: %v, want a failure: %v", s.name, in.name, err, fails)
			}
			if got := storedSizes(t, rdb, source, s); !slices.Equal(got, want) {
				t.Errorf("%s by %s gives %q, want %q", s.name, in.name, got, want)
			}
		}
	}

	// One batch exceeds the agent's memory, and each of its frames has another size.
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	for n := range 12 {
		part, _ := form.CreateFormField(fmt.Sprintf("%d/%dx8", n, n+1))
		part.Write(make([]byte, 2<<20))
	}
	form.Close()
	res, err := http.Post("http://"+p.Addr()+"/v1/ingest/cam-0-0", form.FormDataContentType(), &body)
	if err != nil {
		t.Fatal(err)
	}
	res.Body.Close()
	testkit.Eventually(t, func() error {
		stored, recorded := rdb.Keys(t.Context(), `cam-0-0\?*x8`).Val(), rdb.Keys(t.Context(), "framedb:framesizes:*").Val()
		if len(stored) != 12 || len(recorded) == 0 {
			return fmt.Errorf("a large batch: %s, %d frames stored, %d with recorded sizes", res.Status, len(stored), len(recorded))
		}
		return nil
	})
}

// storedSizes returns the sizes of a source's frames in order, and checks their data
// against the sample.
func storedSizes(t *testing.T, rdb *redis.Client, source wire.SourceID, s sample) (sizes []string) {
	t.Helper()
	keys := rdb.Keys(t.Context(), string(source)+"\\?*").Val()
	slices.SortFunc(keys, func(a, b string) int {
		x, _, _ := wire.ParseDataKey(a)
		y, _, _ := wire.ParseDataKey(b)
		return int(x.Number) - int(y.Number)
	})
	for _, key := range keys {
		_, size, _ := wire.ParseDataKey(key)
		sizes = append(sizes, size)
		if data, err := rdb.Get(t.Context(), key).Bytes(); err != nil || !bytes.Contains(s.data, data) {
			t.Errorf("%s of %s has %d other bytes, %v", key, s.name, len(data), err)
		}
	}
	return sizes
}

func ingestPaths(t *testing.T, p *agenttest.Agent, c *client.Client, rdb *redis.Client) []ingestPath {
	file := func(s sample) string {
		path := filepath.Join(t.TempDir(), s.name)
		if err := os.WriteFile(path, s.data, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	run := func(stdin []byte, args ...string) error {
		root := cli.NewRoot("test")
		var out bytes.Buffer
		root.SetIn(bytes.NewReader(stdin))
		root.SetOut(&out)
		root.SetErr(&out)
		root.SetArgs(append([]string{"--addr", "http://" + p.Addr()}, args...))
		if err := root.ExecuteContext(t.Context()); err != nil {
			return fmt.Errorf("%w: %s", err, out.String())
		}
		return nil
	}
	post := func(source wire.SourceID, media string, body []byte) error {
		res, err := http.Post("http://"+p.Addr()+"/v1/ingest/"+string(source), media, bytes.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		var b bytes.Buffer
		b.ReadFrom(res.Body)
		if res.StatusCode != 200 || strings.Contains(b.String(), `"error"`) {
			return errors.New(b.String())
		}
		return nil
	}
	all := []ingestPath{
		{name: "ingest FILE", ingest: func(source wire.SourceID, s sample) error {
			return run(nil, "ingest", "--source", string(source), file(s))
		}},
		{name: "ingest DIRECTORY", ingest: func(source wire.SourceID, s sample) error {
			return run(nil, "ingest", "--source", string(source), filepath.Dir(file(s)))
		}},
		{name: "ingest -", ingest: func(source wire.SourceID, s sample) error {
			return run(s.data, "ingest", "--source", string(source), "-")
		}},
		{name: "frame put", singlePicture: true, ingest: func(source wire.SourceID, s sample) error {
			return run(nil, "frame", "put", string(source), file(s))
		}},
		{name: "HTTP, one", singlePicture: true, ingest: func(source wire.SourceID, s sample) error {
			return post(source, "application/octet-stream", s.data)
		}},
		{name: "HTTP, form", singlePicture: true, ingest: func(source wire.SourceID, s sample) error {
			var b bytes.Buffer
			form := multipart.NewWriter(&b)
			part, _ := form.CreateFormFile("file", s.name)
			part.Write(s.data)
			form.Close()
			return post(source, form.FormDataContentType(), b.Bytes())
		}},
		{name: "HTTP, stream", ingest: func(source wire.SourceID, s sample) error {
			if strings.HasPrefix(s.media, "image/") {
				s.media = "video/x-motion-jpeg"
			}
			return post(source, s.media, s.data)
		}},
	}
	return append(all, pullInputs(t, c, rdb)...)
}

// pullInputs returns the inputs from which the agent pulls frames.
func pullInputs(t *testing.T, c *client.Client, rdb *redis.Client) []ingestPath {
	in := t.TempDir()
	set := func(ctx context.Context, source wire.SourceID, spec wire.IngestionSpec) {
		if _, err := c.PutIngestion(ctx, source, spec); err != nil {
			t.Fatal(err)
		}
	}
	refused := func(source wire.SourceID) (failure string) {
		st, err := c.IngestStatus(t.Context(), source)
		if err != nil {
			t.Fatal(err)
		}
		for _, in := range st.Inputs {
			failure = in.Refusal
		}
		return failure
	}
	failed := func(source wire.SourceID) error {
		if reason := refused(source); reason != "" {
			return errors.New(reason)
		}
		return nil
	}
	return []ingestPath{
		{name: "directory", ingest: func(source wire.SourceID, s sample) error {
			dir := filepath.Join(in, string(source))
			if err := os.Mkdir(dir, 0o700); err != nil {
				return err
			}
			set(t.Context(), source, wire.IngestionSpec{Directory: &wire.IngestDirectory{Node: nodeOf(t, c), Path: dir, Delete: true}})
			return os.WriteFile(filepath.Join(dir, s.name), s.data, 0o600)
		}, settled: func(source wire.SourceID, s sample) (bool, error) {
			_, err := os.Stat(filepath.Join(in, string(source), s.name))
			return os.IsNotExist(err), failed(source)
		}},
		{name: "queue", singlePicture: true, ingest: func(source wire.SourceID, s sample) error {
			set(t.Context(), source, wire.IngestionSpec{Queue: &wire.IngestQueue{Kind: wire.QueueList, Cluster: "c", Key: "q-" + string(source)}})
			return rdb.LPush(t.Context(), "q-"+string(source), s.data).Err()
		}, settled: func(source wire.SourceID, _ sample) (bool, error) {
			left := 0
			for _, key := range rdb.Keys(t.Context(), "q-"+string(source)+"*").Val() {
				if !strings.HasSuffix(key, ":takers") && !strings.HasSuffix(key, ":bad") {
					left++
				}
			}
			return left == 0, failed(source)
		}},
		{name: "queue that is a stream", singlePicture: true, ingest: func(source wire.SourceID, s sample) error {
			set(t.Context(), source, wire.IngestionSpec{Queue: &wire.IngestQueue{Kind: wire.QueueStream, Cluster: "c", Key: "s-" + string(source)}})
			return rdb.XAdd(t.Context(), &redis.XAddArgs{Stream: "s-" + string(source), Values: []any{"frame", s.data}}).Err()
		}, settled: func(source wire.SourceID, _ sample) (bool, error) {
			n := rdb.XLen(t.Context(), "s-"+string(source)).Val()
			return n == 0, failed(source)
		}},
	}
}

func nodeOf(t *testing.T, c *client.Client) wire.NodeName {
	nodes, err := c.Nodes(t.Context())
	if err != nil || len(nodes) != 1 {
		t.Fatal(nodes, err)
	}
	return nodes[0].Name
}
