// Package jobwire has the messages between a job's worker and its agent, and the keys under which
// a job stores things. docs/job-protocol.md describes both.
package jobwire

import (
	"bufio"
	"encoding/json"
	"errors"
	"io"

	"github.com/framedb/framedb/client/wire"
)

// Protocol is the value of the header Upgrade.
const Protocol = "framedb-job"

// Limits of the protocol.
const (
	// MaxLine bounds the JSON of a message, and MaxData the bytes after it.
	MaxLine = 1 << 20
	MaxData = 1 << 20
	// MaxBatch bounds Hello.Batch.
	MaxBatch = 1024
)

// Op is the kind of a message.
type Op string

// What a worker sends.
const (
	OpHello  Op = "hello"  // Hello; the first message
	OpStart  Op = "start"  // IDs; the worker is about to process these items, and without More no others; Data to save at a crash
	OpResult Op = "result" // ID, ContentType, Data; More if further data of this result follows
	OpFail   Op = "fail"   // ID, Message, Traceback; Final if a further call would be wasted; BadInput
	OpReturn Op = "return" // ID, without blame; Changed if the object has, or Message if it cannot be reached
	OpBye    Op = "bye"    // the worker stops, and nothing is blamed
)

// What an agent sends.
const (
	OpItem     Op = "item"     // ID, Item, Data if Item.Inline; More if further items follow at once
	OpRecall   Op = "recall"   // ID; another worker is idle, so return this item unless it has started
	OpRevoke   Op = "revoke"   // ID; the worker has lost this item, and its answer will be ignored
	OpProgress Op = "progress" // Progress
	OpChanged  Op = "changed"  // Kept, Mixture; the function has changed under the same version
	OpStored   Op = "stored"   // ID, Item, Answer; a result with that label is stored, and its input was unchanged
	OpEnd      Op = "end"      // Progress, Stored, Failures; Message if the worker is stopped as broken
	OpError    Op = "error"    // Error
)

// Message is one line of JSON, and the Bytes after it. Its Op says which fields it has.
type Message struct {
	Op  Op       `json:"op"`
	ID  uint64   `json:"id,omitempty"`
	IDs []uint64 `json:"ids,omitempty"`

	// Seen, in a start, describes the files of the items that have a Path, as they are just before the call.
	Seen []SeenFile `json:"seen,omitempty"`

	Hello *Hello `json:"hello,omitempty"`
	Item  *Item  `json:"item,omitempty"`

	// Input is what the Item is the result of, for a reader that has asked for inputs.
	Input *Input `json:"input,omitempty"`
	Count *Count `json:"count,omitempty"`

	ContentType string `json:"content_type,omitempty"`
	More        bool   `json:"more,omitempty"`
	Changed     bool   `json:"changed,omitempty"`
	Final       bool   `json:"final,omitempty"`
	Message     string `json:"message,omitempty"`
	Traceback   string `json:"traceback,omitempty"`

	// BadInput says that the object's own bytes are at fault, because the worker's decoder has refused them.
	BadInput bool `json:"bad_input,omitempty"`
	// OutageMS, in a failure, is for how long the calls of the process have been refused, while none has succeeded.
	OutageMS int64 `json:"outage_ms,omitempty"`
	// Kept counts the results from before a change of the function.
	Kept int64 `json:"kept,omitempty"`
	// Mixture is also in the end of a reader's results, if those come from functions that differ.
	Mixture *Mixture `json:"mixture,omitempty"`
	// Answer, in any message of a result, is a label that the result records. In a save, it asks for an OpStored.
	Answer string `json:"answer,omitempty"`
	// Functions, in the first message of a result, has the fingerprints of its answers. The default is the worker's.
	Functions []string `json:"functions,omitempty"`

	// Partial, in the first message of a result, says that parts are missing. With Message, the object then fails.
	Partial *Partial `json:"partial,omitempty"`
	// SavedBytes, in a result of one message, says that its Data begins with so many bytes of saved answers.
	SavedBytes int `json:"saved_bytes,omitempty"`
	// Lasting says of a final failure that it lies in the object's bytes, so that no later run tries them again.
	Lasting bool `json:"lasting,omitempty"`

	// ReadSource, in any answer for an item, says that the function has read Item.Source.
	ReadSource bool `json:"read_source,omitempty"`

	Progress *wire.JobProgress `json:"progress,omitempty"`
	// Stored counts the results of this connection.
	Stored   int64             `json:"stored,omitempty"`
	Failures []wire.JobFailure `json:"failures,omitempty"`
	Error    *wire.Error       `json:"error,omitempty"`

	// Bytes is the length of Data. Write sets it.
	Bytes int    `json:"bytes,omitempty"`
	Data  []byte `json:"-"`
}

// SeenFile lets the agent tell a change before a call from a change during it.
type SeenFile struct {
	ID   uint64 `json:"id"`
	Size int64  `json:"size"`
	// ModifiedMS is in milliseconds since 1970, rounded down.
	ModifiedMS int64 `json:"modified_ms"`
}

// Hello says what a worker wants to do.
type Hello struct {
	Folder string `json:"folder"`
	wire.JobSelection
	// Version defaults to DefaultVersion.
	Version string `json:"version,omitempty"`
	// Batch is how many items the worker processes together. It defaults to 1.
	Batch  int  `json:"batch,omitempty"`
	Follow bool `json:"follow,omitempty"`
	// TimeoutMS is how long one item may take, or 0 for no limit. A batch has that much for each item.
	TimeoutMS int64 `json:"timeout_ms,omitempty"`
	// MaxOutageMS, if not 0, is how long all calls may fail before the process is stopped, also at its start.
	MaxOutageMS int64 `json:"max_outage_ms,omitempty"`
	// Fingerprint is "METHOD:HASH" of the function's source, or empty.
	Fingerprint string `json:"fingerprint,omitempty"`
	// Function, if not nil, also covers what the function reads.
	Function *Function `json:"function,omitempty"`
	// CheckpointDir says that the worker keeps its answers in a directory, and needs the Content of each linked item.
	CheckpointDir bool `json:"checkpoint_dir,omitempty"`
	// Restore says that the worker makes no call. It gets each input without a result once, and returns those
	// that have no checkpoint. It needs CheckpointDir.
	Restore bool `json:"restore,omitempty"`
	// Shard narrows the selection.
	Shard Shard `json:"shard,omitzero"`
	// Process is the same random text for the workers that share a function, such as the threads of one
	// program. They pause and stop together.
	Process string `json:"process,omitempty"`
	// Proven is true if the function has succeeded before this connection.
	Proven bool `json:"proven,omitempty"`
	// NoPrefetch is true if the agent fetches no large object ahead, because the function reads only ranges.
	NoPrefetch bool `json:"no_prefetch,omitempty"`
	// InlineBytes is the budget within which linked files up to MaxData come with their items.
	InlineBytes int64 `json:"inline_bytes,omitempty"`
	// Frames, if not nil, says that the worker calls its function for the frames of each object.
	Frames *Frames `json:"frames,omitempty"`
	// KeepMS is how long the result for a segment of a recording is kept, or 0 for as long as a stage's.
	KeepMS int64 `json:"keep_ms,omitempty"`
	// Rows says that the worker calls its function for the rows of each object. It implies Parts.
	Rows bool `json:"rows,omitempty"`
	// SplitRows says that a worker on rows can read those that an earlier step's generator has split.
	SplitRows bool `json:"split_rows,omitempty"`
	// RowOptions stands for how the worker reads its tables. A result counts only for the same text.
	RowOptions string `json:"row_options,omitempty"`
	// Parts says that the worker can save and resume the parts of an object. An item says whether it may.
	Parts bool `json:"parts,omitempty"`
}

// Frames says which frames a function gets. It belongs to a job's version.
type Frames struct {
	// FPS is their rate, or 0 for all.
	FPS float64 `json:"fps"`
	// Size is such as "640x360", or empty for the video's own.
	Size string `json:"size,omitempty"`
}

// DefaultVersion is the version of a job whose workers name none.
const DefaultVersion = "1"

// Item is an object to process, or a result that is read.
type Item struct {
	Bucket      wire.FrameDBID    `json:"bucket"`
	Key         string            `json:"key"`
	Size        int64             `json:"size"`
	Checksum    string            `json:"checksum"`
	ContentType string            `json:"content_type,omitempty"`
	User        map[string]string `json:"user,omitempty"`
	// Linked is true for a linked file, whose Checksum is a stamp.
	Linked bool `json:"linked,omitempty"`
	// Content is the true checksum of a linked file, if the agent knows it. Unlike the stamp, it follows the bytes.
	Content string `json:"content,omitempty"`
	// Path names the file of a job on a directory, which the worker describes in its start.
	Path string `json:"path,omitempty"`
	// Inline is true if the message's data is the object. Otherwise the worker reads it with If-Match.
	Inline bool `json:"inline,omitempty"`
	// Alone forbids to put the item into a batch, because a batch with it has died or hung.
	Alone bool `json:"alone,omitempty"`
	// Parts is nil unless the worker may send OpSave and partial results.
	Parts *Parts `json:"parts,omitempty"`
	// Source is the object with which the chain has begun, if the item is another job's result. It is never inline.
	Source *Item `json:"source,omitempty"`
	// Result is that of an input, for a reader with a checkpoint directory.
	Result *Item `json:"result,omitempty"`
}

// Write writes a message. It does not flush.
func Write(w *bufio.Writer, m *Message) error {
	m.Bytes = len(m.Data)
	if err := json.NewEncoder(w).Encode(m); err != nil {
		return err
	}

	_, err := w.Write(m.Data)
	return err
}

// Read reads a message. It ignores unknown fields.
//
// Errors: io.EOF between two messages, CodeMalformed, ErrTooLarge, and those of r.
func Read(r *bufio.Reader) (*Message, error) {
	line, err := readLine(r)
	if err != nil {
		return nil, err
	}

	m := &Message{}
	if err := json.Unmarshal(line, m); err != nil {
		return nil, wire.Errorf(wire.CodeMalformed, "a message is not a line of JSON with the fields of the protocol: %.200v", err)
	}
	if m.Bytes < 0 || m.Bytes > MaxData {
		return nil, wire.InField("bytes", wire.Errorf(wire.CodeTooLarge, "%d is out of range: send at most %d in one message, with more", m.Bytes, MaxData))
	}

	if m.Bytes > 0 {
		m.Data = make([]byte, m.Bytes)
		if _, err := io.ReadFull(r, m.Data); err != nil {
			return nil, unexpected(err)
		}
	}
	return m, nil
}

// readLine returns bytes that are valid until the next read.
func readLine(r *bufio.Reader) ([]byte, error) {
	var line []byte
	for {
		part, err := r.ReadSlice('\n')
		if len(line)+len(part) > MaxLine {
			return nil, wire.Errorf(wire.CodeTooLarge, "a message has more than %d bytes of JSON: shorten it", MaxLine)
		}
		if err == nil && line == nil {
			return part, nil
		}

		line = append(line, part...)
		switch {
		case err == nil:
			return line, nil
		case errors.Is(err, bufio.ErrBufferFull):
		case len(line) > 0:
			return nil, unexpected(err)
		default:
			return nil, err
		}
	}
}

func unexpected(err error) error {
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}
