package recording

import (
	"bufio"
	"bytes"
	"encoding/json"
	"io"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/predictions"
)

const (
	// ContentResults is the content type of lines of results.
	ContentResults = "application/x-ndjson"
	// StagePause is the longest pause of a stage that is never a gap. Models are less regular than cameras.
	StagePause = 5 * time.Second

	// A line begins with linePrefix and a time in timeLayout, so lines sort by time.
	linePrefix = `{"time":"`
	timeLayout = "2006-01-02T15:04:05.000Z"
	timeEnd    = len(linePrefix) + len(timeLayout)
	// maxLine leaves room for a meta whose characters were all escaped.
	maxLine = 8 * wire.MaxForwardedMeta
)

// resultLine is a wire.RecordedResult with a time of fixed length.
type resultLine struct {
	Time     string          `json:"time"`
	Source   wire.SourceID   `json:"source,omitempty"`
	Origin   string          `json:"origin,omitempty"`
	OriginID string          `json:"origin_id,omitempty"`
	Meta     json.RawMessage `json:"meta,omitempty"`
}

// AppendResult writes a frame that a stage has finished to a file for [ScanResults]. If the frame was
// not forwarded, meta is empty, and the line has only the time. It shows that the stage was working.
func AppendResult(w io.Writer, source wire.SourceID, at time.Time, meta json.RawMessage) error {
	line := resultLine{Time: at.UTC().Format(timeLayout)}
	if len(meta) > 0 {
		// A struct would also match a program's own key "Origin".
		var fields map[string]json.RawMessage
		json.Unmarshal(meta, &fields) // a forwarded meta is an object
		line.Source, line.Meta = source, meta
		line.Origin, line.OriginID = predictions.TextOf(fields["origin"]), predictions.TextOf(fields["origin_id"])
	}

	encoder := json.NewEncoder(w)
	encoder.SetEscapeHTML(false)
	return encoder.Encode(line)
}

// ScanResults describes a file that AppendResult has written, and returns the segment's content: the
// results in the order of their times. Frames counts all finished frames, so a segment may have no
// bytes. It ends before a line that is cut off.
//
// Errors: ErrEmpty, and those of r.
func ScanResults(r io.Reader) (Segment, []byte, error) {
	text, err := io.ReadAll(r)
	if err != nil {
		return Segment{}, nil, err
	}

	s := Segment{Kind: wire.RecordedResults, Period: wire.Period{From: endless()}}
	var last time.Time
	var results [][]byte
	for line := range bytes.Lines(text) {
		at, ok := timeOfLine(line)
		if !ok || !bytes.HasSuffix(line, []byte("\n")) || !json.Valid(line) {
			break
		}

		s.Frames++
		s.From, last = minTime(s.From, at), maxTime(last, at)
		if string(line[timeEnd:]) != "\"}\n" {
			results = append(results, line)
		}
	}
	if s.Frames == 0 {
		return Segment{}, nil, ErrEmpty
	}

	slices.SortFunc(results, bytes.Compare)
	content := bytes.Join(slices.CompactFunc(results, bytes.Equal), nil)
	s.To, s.Bytes = endOfFrames(s.From, last, s.Frames), int64(len(content))
	return s, content, nil
}

func timeOfLine(line []byte) (time.Time, bool) {
	if len(line) <= timeEnd || !bytes.HasPrefix(line, []byte(linePrefix)) {
		return time.Time{}, false
	}

	at, err := time.Parse(time.RFC3339, string(line[len(linePrefix):timeEnd]))
	return at, err == nil
}

// eachLine calls f for each line of a segment of results. The line is valid during the call.
func eachLine(r io.Reader, f func(at time.Time, line []byte) error) error {
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, maxLine)
	for lines.Scan() && lines.Err() == nil { // after an error, the last line may be cut off
		at, ok := timeOfLine(lines.Bytes())
		if !ok {
			return wire.Errorf(wire.CodeCorrupt, "%.40q is not a result", lines.Bytes())
		}

		if err := f(at, lines.Bytes()); err != nil {
			return err
		}
	}

	return lines.Err()
}
