// Package functions compares the functions that have computed a job's results. It is pure. The worker decides
// what follows from a difference, because a computed value such as a run's ID looks like a constant.
package functions

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/jobwire"
)

const (
	maxParts, maxPartName, maxPartHash = 64, 200, 64
	// maxHistoryBytes bounds a History as JSON, because it is read with each definition.
	maxHistoryBytes = 16 << 10
)

var fingerprintPattern = regexp.MustCompile(`^[-\w]{1,40}:\w{1,64}$`)

// Function is the function of a worker. Its Fingerprint is empty if the worker has given none.
type Function struct {
	jobwire.Function
	// Code is the fingerprint of its source alone, which is all that some workers give.
	Code string `json:"code,omitempty"`
	// Version is that of the job.
	Version string `json:"version"`
}

// Of checks and returns the function of a hello.
//
// Errors: ErrInvalidArgument with Field "fingerprint" or "function".
func Of(hello *jobwire.Hello, version string) (Function, error) {
	f := withCode(hello.Fingerprint, version)
	if f.Code != "" && !fingerprintPattern.MatchString(f.Code) {
		return f, wire.InField("fingerprint", wire.Errorf(wire.CodeInvalidArgument, "%.120q is not allowed: give METHOD:HASH, or nothing", f.Code))
	}
	if hello.Function == nil {
		return f, nil
	}

	f.Function = *hello.Function
	isValid := fingerprintPattern.MatchString(f.Fingerprint) && len(f.Parts) <= maxParts
	for name, hash := range f.Parts {
		isValid = isValid && len(name) <= maxPartName && len(hash) <= maxPartHash
	}
	if !isValid {
		return f, wire.InField("function", wire.Errorf(wire.CodeInvalidArgument,
			"give a fingerprint as METHOD:HASH, and up to %d parts with names of up to %d bytes and hashes of up to %d",
			maxParts, maxPartName, maxPartHash))
	}
	return f, nil
}

func withCode(fingerprint, version string) Function {
	return Function{Function: jobwire.Function{Fingerprint: fingerprint}, Code: fingerprint, Version: version}
}

// HasChanged is false for the fingerprints of two methods, which say nothing about each other.
func HasChanged(before, now string) bool { return before != now && methodOf(before) == methodOf(now) }

func methodOf(fingerprint string) string {
	method, _, _ := strings.Cut(fingerprint, ":")
	return method
}

// Compare reports whether two functions are known to differ. It also returns the sorted names of the parts that
// differ, if both functions have parts.
func Compare(a, b Function) (names []string, differ bool) {
	if methodOf(a.Fingerprint) != methodOf(b.Fingerprint) {
		return nil, HasChanged(a.Code, b.Code)
	}
	if len(a.Parts) == 0 || len(b.Parts) == 0 {
		return nil, a.Fingerprint != b.Fingerprint && !a.extends(b) && !b.extends(a)
	}

	for name, hash := range a.Parts {
		if other, isShared := b.Parts[name]; isShared && other != hash {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names, len(names) > 0
}

// extends reports whether f has the other's fingerprint, and after it a hash of facts that an older client has not known.
func (f Function) extends(other Function) bool {
	return strings.HasPrefix(f.Fingerprint, other.Fingerprint+"_")
}

// Union returns the sorted names of two lists, each once.
func Union(a, b []string) []string {
	all := slices.Concat(a, b)
	slices.Sort(all)
	return slices.Compact(all)
}

// History has the functions that have stored something for a job, the oldest first.
type History []Function

// Find returns a function without parts if the history lacks it.
func (h History) Find(fingerprint, version string) (f Function, found bool) {
	for _, f := range h {
		if f.Fingerprint == fingerprint && f.Version == version {
			return f, true
		}
	}
	return withCode(fingerprint, version), false
}

// With returns a history that ends with f. To stay small, it forgets the parts of the oldest functions, and
// then those functions.
func (h History) With(f Function) History {
	h = append(slices.Clone(h), f)
	for i := 0; i < len(h)-1 && h.isTooLarge(); i++ {
		h[i].Parts = nil
	}
	for len(h) > 0 && h.isTooLarge() {
		h = h[1:]
	}
	return h
}

func (h History) isTooLarge() bool {
	text, _ := json.Marshal(h) // it has only strings
	return len(text) > maxHistoryBytes
}
