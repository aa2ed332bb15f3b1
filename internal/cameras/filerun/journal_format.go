package filerun

import (
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"strconv"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// A progress file of format 2 consists of lines:
//
//	{"format": 2, "synced":                 1234, "closed":  true}
//	CRC {"id": …, "options": …}
//	CRC STATE FRAMES SIZE MODIFIED SUM VIDEO "NAME"
//	…
//
// The first line, the head, has a fixed length and is overwritten in place. It is JSON so that
// earlier versions can tell that the file is too new. The second line is the jobRecord. Each further
// one is a fileRecord, and replaces earlier ones of the same name. CRC is the CRC-32 of the rest of
// its line in hex, VIDEO is JSON or -, and NAME is a Go string literal.
//
// The first "synced" bytes were on the disk, so any flaw in them is damage. Unless the file is
// closed, more may follow. A crash can tear that part, so it counts up to its first flaw.
const (
	journalPrefix = `{"format": 2,`
	journalHead   = journalPrefix + ` "synced": %20d, "closed": %5t}` + "\n"
	checksumSpace = "00000000 "
)

// jobRecord is what all calls with one progress file have in common.
type jobRecord struct {
	ID      string            `json:"id"` // see client.RunOptions.Job
	Options map[string]string `json:"options"`
	// Groups are those that the first run has awaited.
	Groups []wire.GroupName `json:"groups"`
	Times  videoTimes       `json:"times"` // before the first video
	// Failure comes from a file of format 1, which does not say which input has failed.
	Failure string `json:"failure,omitempty"`
}

// fileState says how far a file has come. Only a file that is done is not sent again.
type fileState string

const (
	stateBegun  fileState = "begun"
	stateFailed fileState = "failed"
	stateDone   fileState = "done"
)

// fileRecord is the progress of one input.
type fileRecord struct {
	name   string
	state  fileState
	frames int64 // before the oldest one that is not acknowledged
	stamp  fileStamp
	sum    objects.Sum // see contentSum
	video  *videoSpan  // nil unless it is a video that has begun
}

// videoSpan has the times around a video, so that its frames get the same times in each call.
type videoSpan struct {
	Before videoTimes `json:"before"`
	After  videoTimes `json:"after,omitzero"`
}

// journalContent is what a progress file says.
type journalContent struct {
	job    jobRecord
	files  []fileRecord
	byName map[string]int // indexes of files
}

// find returns the record of a name, or nil.
func (c *journalContent) find(name string) *fileRecord {
	if at, found := c.byName[name]; found {
		return &c.files[at]
	}
	return nil
}

// put adds a record, or replaces the one of its name.
func (c *journalContent) put(r fileRecord) {
	if earlier := c.find(r.name); earlier != nil {
		*earlier = r
		return
	}
	if c.byName == nil {
		c.byName = make(map[string]int, cap(c.files))
	}
	c.byName[r.name] = len(c.files)
	c.files = append(c.files, r)
}

func encodeHead(synced int64, closed bool) []byte {
	return fmt.Appendf(nil, journalHead, synced, closed)
}

// encode returns a whole file, to which lines may be appended.
func (c *journalContent) encode() []byte {
	job, _ := json.Marshal(c.job) // fails only for a year above 9999, and is then refused when it is read
	text := appendLine(encodeHead(0, false), "%s", job)
	for i := range c.files {
		text = c.files[i].appendTo(text)
	}

	copy(text, encodeHead(int64(len(text)), false))
	return text
}

func (r *fileRecord) appendTo(text []byte) []byte {
	video := []byte("-")
	if r.video != nil {
		video, _ = json.Marshal(r.video) // as in encode
	}
	return appendLine(text, "%s %d %d %d %x %s %q", r.state, r.frames, r.stamp.size, r.stamp.modified, r.sum[:], video, r.name)
}

// appendLine appends a line with its checksum.
func appendLine(text []byte, format string, args ...any) []byte {
	start := len(text)
	text = append(text, checksumSpace...)
	text = fmt.Appendf(text, format, args...)

	checksum := checksumOf(text[start+len(checksumSpace):])
	copy(text[start:], checksum[:])
	return append(text, '\n')
}

func checksumOf(text []byte) (digits [8]byte) {
	var sum [4]byte
	binary.BigEndian.PutUint32(sum[:], crc32.ChecksumIEEE(text))
	hex.Encode(digits[:], sum[:])
	return digits
}

var errCutOff = errors.New("it is cut off")

// parseHead checks the first line of a file against its size.
func parseHead(text string) (length, synced int, err error) {
	length = len(encodeHead(0, false))
	if len(text) <= length {
		return 0, 0, errCutOff
	}

	var head struct {
		Synced int
		Closed bool
	}
	err = json.Unmarshal([]byte(text[:length]), &head)
	switch {
	case err != nil || head.Synced <= length || text[:length] != string(encodeHead(int64(head.Synced), head.Closed)):
		return 0, 0, errors.New("line 1 is damaged")
	case len(text) < head.Synced:
		return 0, 0, errCutOff
	case len(text) > head.Synced && head.Closed:
		return 0, 0, errors.New("it has text behind its end")
	}
	return length, head.Synced, nil
}

// parseJournal reads a file of format 2. The names in the result share the memory of text.
func parseJournal(text string) (journalContent, error) {
	offset, synced, err := parseHead(text)
	if err != nil {
		return journalContent{}, err
	}

	const shortestLine = 50
	c := journalContent{files: make([]fileRecord, 0, min(strings.Count(text, "\n"), len(text)/shortestLine))}
	var scratch []byte
	for number := 2; offset < len(text); number++ {
		line, _, isWhole := strings.Cut(text[offset:], "\n")
		stored, body, _ := strings.Cut(line, " ")
		scratch = append(scratch[:0], body...)
		checksum := checksumOf(scratch)

		isValid := isWhole && stored == string(checksum[:]) && c.parseLine(number, body)
		if !isValid && offset < synced {
			return journalContent{}, fmt.Errorf("line %d is damaged", number)
		} else if !isValid {
			break
		}
		offset += len(line) + 1
	}
	return c, nil
}

// parseLine adds a line without its checksum, and reports whether it is valid.
func (c *journalContent) parseLine(number int, line string) bool {
	if number == 2 {
		err := json.Unmarshal([]byte(line), &c.job)
		request := wire.UpdateRun{Run: c.job.ID, WaitFor: c.job.Groups}
		return err == nil && request.Validate() == nil
	}

	r, isValid := parseFileRecord(line)
	if isValid {
		c.put(r)
	}
	return isValid
}

func parseFileRecord(line string) (r fileRecord, isValid bool) {
	word := func() (w string) {
		w, line, _ = strings.Cut(line, " ")
		return w
	}

	r.state = fileState(word())
	if r.state != stateBegun && r.state != stateFailed && r.state != stateDone {
		return r, false
	}

	var err error
	for _, number := range []*int64{&r.frames, &r.stamp.size, &r.stamp.modified} {
		if *number, err = strconv.ParseInt(word(), 10, 64); err != nil {
			return r, false
		}
	}

	if sum, err := hex.AppendDecode(r.sum[:0], []byte(word())); err != nil || len(sum) != len(r.sum) {
		return r, false
	}

	if video := word(); video != "-" {
		r.video = new(videoSpan)
		if json.Unmarshal([]byte(video), r.video) != nil {
			return r, false
		}
	}

	r.name, err = strconv.Unquote(line)
	return r, err == nil && r.frames >= 0
}
