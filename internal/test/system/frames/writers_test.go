package frames

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// writerPipeline is a pipeline with the Python program that writes to it.
type writerPipeline struct {
	*agenttest.Pipeline
	pythonWriter *pythonWriter // nil until it is needed
}

// A frameWriter stores a frame in its own way, and returns the frame's key.
type frameWriter struct {
	name  string
	write func(p *writerPipeline, t *testing.T, f ingest.Frame) (wire.FrameKey, error)
	// oneSize is true if the writer can give a frame only one size.
	oneSize bool
	// inRedis is true if the writer keeps the pixels of a local source in Redis.
	inRedis bool
}

var frameWriters = []frameWriter{
	{name: "ingestion", write: byIngestion},
	{name: "python", write: byPython},
	{name: "PutFrame", write: byPutFrame},
	{name: "PUT", write: byPUT, oneSize: true},
	{name: "command", write: byCommand},
	{name: "StoreOnce", write: byStoreOnce, inRedis: true},
}

func TestWritersAgree(t *testing.T) {
	t.Parallel()
	p := &writerPipeline{Pipeline: agenttest.NewPipeline(t, "FRAMEDB_SHARED_MEMORY_BYTES=67108864")}
	for _, w := range frameWriters {
		for kind, metadata := range map[string]string{"plain": `{}`, "grouped": `{"groups":true}`, "local": `{"groups":true,"local_source":true}`} {
			t.Run(w.name+"/"+kind, func(t *testing.T) {
				s := &writtenSource{writerPipeline: p, t: t, writer: w, id: wire.SourceID(strings.ToLower(w.name) + "-" + kind)}
				_, err := p.DB.Client().CreateMapping(t.Context(), s.id, wire.CreateMapping{NodeTag: "node-1", Metadata: []byte(metadata)})
				s.must(err)
				if kind == "plain" {
					s.checkPlain()
				} else {
					s.checkGrouped(kind == "local" && !w.inRedis)
				}
			})
		}
	}
}

// writtenSource is a source that only one writer uses, so that it cannot profit from another.
type writtenSource struct {
	*writerPipeline
	t      *testing.T
	writer frameWriter
	id     wire.SourceID
}

func (s *writtenSource) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// write stores a new frame of rgb24 pixels.
func (s *writtenSource) write(meta string) (f ingest.Frame, err error) {
	s.N++
	f = ingest.Frame{
		Key: wire.NewFrameKey(s.id, 0, 0, s.N), Time: time.Unix(1_700_000_000+int64(s.N), 0), Format: "rgb24", Meta: meta,
		Sizes: []ingest.Size{{Name: "256x256", Data: bytes.Repeat([]byte{byte(s.N), 2, 3}, 256*256)}},
	}
	if !s.writer.oneSize {
		f.Sizes = append(f.Sizes, ingest.Size{Name: "8x8", Data: bytes.Repeat([]byte{byte(s.N), 4, 5}, 8*8)})
	}
	f.Key, err = s.writer.write(s.writerPipeline, s.t, f)
	return f, err
}

func (s *writtenSource) checkPlain() {
	f, err := s.write("")
	s.must(err)
	s.checkByKey(f)
	s.checkRelease(f)
	if _, err := s.write(`{"n":1}`); err == nil || !strings.Contains(err.Error(), "has no consumer groups") {
		s.t.Errorf("meta that nobody can receive: %v", err)
	}
}

// checkGrouped checks what a consumer gets, and that it gets it without a read from Redis.
func (s *writtenSource) checkGrouped(local bool) {
	consumer, err := s.DB.Consume(s.t.Context(), client.Consume{Sources: []string{string(s.id)}, Group: wire.GroupName(s.id), Size: "256x256"})
	s.must(err)
	defer consumer.Close()
	var f ingest.Frame
	// Writers learn of a consumer late, and a busy agent may decline an offer.
	s.must(testkit.TryEvery(100*time.Millisecond, testkit.PollTimeout, func() error {
		served, filled := s.SharedReads()
		f, err = s.write(fmt.Sprintf(`{"after":%d}`, s.N))
		s.must(err)
		got, err := consumer.Take(s.t.Context(), 1)
		s.must(err)
		if g := got[0]; g.Key != f.Key.Data("256x256") || !g.Time.Equal(f.Time) || g.Format != f.Format || string(g.Meta) != f.Meta || !bytes.Equal(g.Data, f.Sizes[0].Data) {
			s.t.Fatalf("the consumer gets %+v, want %s with time %v, format %s and meta %s", g.ConsumedFrame, f.Key, f.Time, f.Format, f.Meta)
		}
		if nowServed, nowFilled := s.SharedReads(); nowServed == served || nowFilled != filled {
			return errors.New("the consumer's frame was read from Redis")
		}
		if inRedis := slices.Contains(s.keysOf(f), f.Key.Data("256x256")); inRedis == local {
			return fmt.Errorf("Redis has the pixels: %v", inRedis)
		}
		return nil
	}))
	s.checkByKey(f)
	s.checkRelease(f)
}

func (s *writtenSource) checkByKey(f ingest.Frame) {
	for _, size := range f.Sizes {
		res, data, err := s.Request(http.MethodGet, "/v1/frames/"+string(s.id)+"/"+url.PathEscape(f.Key.Data(size.Name)), nil, nil)
		s.must(err)
		if format := res.Header.Get("X-Framedb-Format"); format != f.Format || !bytes.Equal(data, size.Data) {
			s.t.Errorf("a reader of %s gets %d bytes with the format %q", size.Name, len(data), format)
		}
	}
}

// checkRelease lowers the count to zero without naming sizes.
func (s *writtenSource) checkRelease(f ingest.Frame) {
	_, err := s.DB.DecrBatchKeys(s.t.Context(), s.id, []wire.Decrement{{Key: f.Key.Count(), By: 10}})
	s.must(err)
	if left := s.keysOf(f); len(left) > 0 {
		s.t.Errorf("keys are left at zero: %q", left)
	}
}

// keysOf returns those of the frame's count and data keys that Redis has.
func (s *writtenSource) keysOf(f ingest.Frame) []string {
	cluster, _, err := s.DB.Cluster(s.t.Context(), s.id)
	s.must(err)
	keys := []string{f.Key.Count()}
	for _, size := range f.Sizes {
		keys = append(keys, f.Key.Data(size.Name))
	}
	return slices.DeleteFunc(keys, func(key string) bool {
		n, err := cluster.Footprint(s.t.Context(), key)
		s.must(err)
		return n == 0
	})
}

func byIngestion(p *writerPipeline, t *testing.T, f ingest.Frame) (wire.FrameKey, error) {
	results, err := p.DB.Client().Ingest(t.Context(), f.Key.Source(), []ingest.Frame{f}, client.IngestOptions{})
	return f.Key, errorOfResult(results, err)
}

func byStoreOnce(p *writerPipeline, t *testing.T, f ingest.Frame) (wire.FrameKey, error) {
	results, err := p.DB.StoreOnce(t.Context(), f.Key.Source(), []ingest.Frame{f}, frames.PutOptions{})
	return f.Key, errorOfResult(results, err)
}

func errorOfResult(results []ingest.Result, err error) error {
	if err == nil && results[0].Error != nil {
		return results[0].Error
	}
	return err
}

func byPutFrame(p *writerPipeline, t *testing.T, f ingest.Frame) (wire.FrameKey, error) {
	sizes := map[string][]byte{}
	for _, size := range f.Sizes {
		sizes[size.Name] = size.Data
	}
	_, err := p.DB.PutFrame(t.Context(), f.Key, sizes, frames.PutOptions{Time: f.Time, Format: f.Format, Meta: f.Meta})
	return f.Key, err
}

func byPUT(p *writerPipeline, _ *testing.T, f ingest.Frame) (wire.FrameKey, error) {
	query := url.Values{"time": {f.Time.Format(time.RFC3339)}, "format": {f.Format}}
	path := fmt.Sprintf("/v1/frames/%s/%s/%s?%s", f.Key.Source(), url.PathEscape(f.Key.String()), f.Sizes[0].Name, query.Encode())
	_, _, err := p.Request(http.MethodPut, path, http.Header{wire.HeaderFrameMeta: {f.Meta}}, bytes.NewReader(f.Sizes[0].Data))
	return f.Key, err
}

func byCommand(p *writerPipeline, t *testing.T, f ingest.Frame) (wire.FrameKey, error) {
	args := []string{"frame", "put", string(f.Key.Source()), "--together", "--frame", fmt.Sprint(p.N), "--time", f.Time.Format(time.RFC3339), "--format", f.Format}
	for _, size := range f.Sizes {
		args = append(args, "--size", size.Name, fileWith(t, size.Name, size.Data))
	}
	if f.Meta != "" {
		args = append(args, "--meta", fileWith(t, "meta", []byte(f.Meta)))
	}
	if out, code := p.Execute(t.Context(), args...); code != 0 {
		return f.Key, errors.New(out)
	}
	return f.Key, nil
}

// pythonWriter is a Python program that puts one frame for each line of its input. It outlives a write,
// because starting Python can take longer than the agent remembers a consumer's demand.
type pythonWriter struct {
	requests *json.Encoder
	answers  *json.Decoder
}

const pythonWriterScript = `for line in sys.stdin:
    source, time, format, meta, *files = json.loads(line)
    sizes = {path.name: path.read_bytes() for path in map(pathlib.Path, files)}
    try:
        answer = {"key": str(db.put(source, sizes, time=int(time), format=format, meta=json.loads(meta or "null")))}
    except Exception as error:
        answer = {"error": str(error)}
    print(json.dumps(answer), flush=True)`

func startPythonWriter(p *writerPipeline, t *testing.T) {
	cmd := p.Python(t.Context(), pythonWriterScript)
	cmd.Stderr = t.Output()
	stdin, stdinErr := cmd.StdinPipe()
	stdout, stdoutErr := cmd.StdoutPipe()
	if err := errors.Join(stdinErr, stdoutErr, cmd.Start()); err != nil {
		t.Fatal(err)
	}

	p.pythonWriter = &pythonWriter{json.NewEncoder(stdin), json.NewDecoder(stdout)}
	t.Cleanup(func() {
		cmd.Wait() // the end of the test has killed it
		p.pythonWriter = nil
	})
}

func byPython(p *writerPipeline, t *testing.T, f ingest.Frame) (key wire.FrameKey, err error) {
	if p.pythonWriter == nil {
		startPythonWriter(p, t)
	}

	args := []string{string(f.Key.Source()), fmt.Sprint(f.Time.Unix()), f.Format, f.Meta}
	for _, size := range f.Sizes {
		args = append(args, fileWith(t, size.Name, size.Data))
	}
	if err := p.pythonWriter.requests.Encode(args); err != nil {
		return key, err
	}

	var answer struct{ Key, Error string }
	if err := p.pythonWriter.answers.Decode(&answer); err != nil {
		return key, err
	}
	if answer.Error != "" {
		return key, errors.New(answer.Error)
	}
	key, _ = wire.ParseFrame(answer.Key)
	return key, nil
}

func fileWith(t *testing.T, name string, data []byte) string {
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
