package jobwire

import (
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// An object has parts if a worker calls its function for each of its rows or frames. The answers also
// lie in two more folders, in which no reader of results looks:
//
//	results/NAME.saved/HASH/ID           some answers for the object whose key has this hash
//	results/NAME.saved/SOURCE/HASH/ID    the same for an object of a source, so that tokens can bound it
//	results/NAME.partial/KEY             a result for the object KEY in which parts are missing
const savedSuffix, partialSuffix = ".saved", ".partial"

// OpSave is sent by a worker, with ID and Data: answers that the next worker of the object need not compute.
// It has More if further data of the same answers follows.
const OpSave Op = "save"

// OpCount is sent by a worker, with ID and Count. What is stored for the item afterwards records that count.
const OpCount Op = "count"

// Count says how far a worker has come with the parts of an item.
type Count struct {
	Done   int64 `json:"done"`
	Failed int64 `json:"failed"`
	Left   int64 `json:"left"`
	// Estimated is true until the worker has read the item to its end.
	Estimated bool `json:"estimated,omitempty"`
	// Computed counts the parts whose calls have ended since the last Count.
	Computed int64 `json:"computed,omitempty"`
}

// Input lets a reader look up the answer for each part of an object, as a worker does.
type Input struct {
	Item
	// Version is the job's.
	Version string `json:"version"`
	// Done is true if its result is whole. Otherwise the message's Item is a partial result, or has no checksum.
	Done    bool             `json:"done,omitempty"`
	Failure *wire.JobFailure `json:"failure,omitempty"`
}

// MaxSave bounds the data of an OpSave with those that continue it.
const MaxSave = 16 << 20

// MetaPartial marks an item that is a partial result of an earlier job. Its bytes are in that job's PartialFolder.
const MetaPartial = "job-partial"

// Parts tells a worker that it may save an item's parts, and where earlier answers are.
type Parts struct {
	// Saved is the prefix of the objects with saved answers, if there are any.
	Saved string `json:"saved,omitempty"`
	// Previous is the key of the result for an earlier content of the object, if its answers may be used again.
	Previous string `json:"previous,omitempty"`
	// PreviousFunctions has the fingerprints of the answers in that result, separated by commas.
	PreviousFunctions string `json:"previous_functions,omitempty"`
	// Kept is true if saved answers outlive the result. The worker then saves each answer, however quick its call was.
	Kept bool `json:"kept,omitempty"`
	// Counted is true if the worker may send OpCount.
	Counted bool `json:"counted,omitempty"`
	// WithResult is true if the last saved answers may come with the result; see Message.SavedBytes.
	WithResult bool `json:"with_result,omitempty"`

	// A reader with a checkpoint directory also gets the job's Version and Frames. Done is true if the item's Result
	// is whole, and is for the item's present bytes.
	Version string  `json:"version,omitempty"`
	Frames  *Frames `json:"frames,omitempty"`
	Done    bool    `json:"done,omitempty"`
}

// Partial describes a result in which parts are missing.
type Partial struct {
	// Gaps has the start and the end of each period without answers, in seconds after the start of a segment.
	Gaps [][2]float64 `json:"gaps,omitempty"`
	// Replaces says that the worker has saved all answers of Parts.Previous, so that result can go.
	Replaces bool `json:"replaces,omitempty"`
}

// SavedFolder returns the prefix of a job's saved answers.
func SavedFolder(name wire.JobName) string { return Root + string(name) + savedSuffix + "/" }

// PartialFolder returns what precedes the key of an input in the key of its partial result.
func PartialFolder(name wire.JobName) string { return Root + string(name) + partialSuffix + "/" }

// SplitPartial is like SplitResult, for the key of a partial result.
func SplitPartial(key string) (name wire.JobName, input string, isPartial bool) {
	rest, isBelow := strings.CutPrefix(key, Root)
	folder, input, isInFolder := strings.Cut(rest, partialSuffix+"/")

	name = wire.JobName(folder)
	if !isBelow || !isInFolder || name.Validate() != nil {
		return "", "", false
	}
	return name, input, true
}

// SourceOfSaved returns the source in the key of saved answers, if it has one.
func SourceOfSaved(key string) (source string, found bool) {
	rest, isBelow := strings.CutPrefix(key, Root)
	parts := strings.Split(rest, "/")

	if !isBelow || len(parts) != 4 || !strings.HasSuffix(parts[0], savedSuffix) {
		return "", false
	}
	return parts[1], true
}
