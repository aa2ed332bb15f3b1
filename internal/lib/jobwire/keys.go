package jobwire

import (
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// Root is the folder of all jobs' objects:
//
//	results/NAME.json                  the definition
//	results/NAME/KEY                   the result for the object KEY
//	results/NAME.failed/HASH           the failure of the object whose key has this hash
//	results/NAME.failed/SOURCE/HASH    the same for an object of a source, so that tokens can bound it
const Root = "results/"

const failedSuffix = ".failed"

// DefinitionKey returns the key of a job's definition.
func DefinitionKey(name wire.JobName) string { return Root + string(name) + ".json" }

// ResultsFolder returns what precedes the key of an input in the key of its result.
func ResultsFolder(name wire.JobName) string { return Root + string(name) + "/" }

// FailuresFolder returns the prefix of a job's failures.
func FailuresFolder(name wire.JobName) string { return Root + string(name) + failedSuffix + "/" }

// Folders returns all folders of a job.
func Folders(name wire.JobName) []string {
	return []string{ResultsFolder(name), FailuresFolder(name), SavedFolder(name), PartialFolder(name)}
}

// SplitResult returns the job and the input of a result's key. It also takes a prefix that ends
// within a job's results.
func SplitResult(key string) (name wire.JobName, input string, isResult bool) {
	rest, isBelow := strings.CutPrefix(key, Root)
	folder, input, isInFolder := strings.Cut(rest, "/")

	name = wire.JobName(folder)
	if !isBelow || !isInFolder || name.Validate() != nil {
		return "", "", false
	}
	return name, input, true
}

// FirstKey returns the key with which a chain of jobs has begun, for a result of any of its steps. It also
// takes a prefix, and returns any other key as it is.
func FirstKey(key string) string {
	for {
		_, input, isResult := SplitResult(key)
		if !isResult {
			return key
		}
		key = input
	}
}

// SourceOfFailure returns the source in the key of a failure, if it has one.
func SourceOfFailure(key string) (source string, found bool) {
	rest, isBelow := strings.CutPrefix(key, Root)
	parts := strings.Split(rest, "/")

	if !isBelow || len(parts) != 3 || !strings.HasSuffix(parts[0], failedSuffix) {
		return "", false
	}
	return parts[1], true
}
