package objectdir

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

const (
	// maxExtensions bounds the memory of a LeftOut, and namedExtensions the length of its text.
	maxExtensions, namedExtensions = 1000, 5
	// longestExtension tells an extension from the rest of a name that has a dot.
	longestExtension = 10
)

// LeftOutAmongResults is the reason for a user's object below results/, which no job can take.
const LeftOutAmongResults wire.LeftOutReason = "among_results"

// LeftOut counts what a folder has beside the files that are processed. The zero value is ready for use.
type LeftOut struct {
	// extensions has the empty one for all files that it does not name.
	extensions map[string]int64
	reasons    map[wire.LeftOutReason]int64
}

// AddFile counts a file of another kind.
func (l *LeftOut) AddFile(name string) {
	extension := Extension(name)
	if extension == "." || len(extension) > longestExtension || strings.ContainsAny(extension, " ,") {
		extension = ""
	}
	l.addExtension(extension, 1)
}

func (l *LeftOut) addExtension(extension string, count int64) {
	if l.extensions == nil {
		l.extensions = map[string]int64{}
	}
	if l.extensions[extension] == 0 && len(l.extensions) >= maxExtensions {
		extension = ""
	}
	l.extensions[extension] += count
}

// AddReason counts names that are left out whatever their kind.
func (l *LeftOut) AddReason(why wire.LeftOutReason, count int64) {
	if l.reasons == nil {
		l.reasons = map[wire.LeftOutReason]int64{}
	}
	l.reasons[why] += count
}

// Add adds all counts of another.
func (l *LeftOut) Add(other *LeftOut) {
	for _, extension := range slices.Sorted(maps.Keys(other.extensions)) {
		l.addExtension(extension, other.extensions[extension])
	}
	for why, count := range other.reasons {
		l.AddReason(why, count)
	}
}

// String returns a text such as "200 .xml, 10 symbolic links", or "" if nothing is left out.
func (l *LeftOut) String() string {
	return strings.Join(append(l.describeExtensions(), l.describeReasons()...), ", ")
}

// describeExtensions begins with the most frequent.
func (l *LeftOut) describeExtensions() (parts []string) {
	counts := l.extensions
	byCount := func(a, b string) int { return cmp.Or(cmp.Compare(counts[b], counts[a]), cmp.Compare(a, b)) }

	var others int64
	for _, extension := range slices.SortedFunc(maps.Keys(counts), byCount) {
		if extension == "" || len(parts) == namedExtensions {
			others += counts[extension]
		} else {
			parts = append(parts, fmt.Sprint(counts[extension], " ", extension))
		}
	}

	if others > 0 {
		parts = append(parts, countOf(others, "other file", "other files"))
	}
	return parts
}

func (l *LeftOut) describeReasons() (parts []string) {
	for _, r := range []struct {
		reason    wire.LeftOutReason
		one, many string
	}{
		{wire.LeftOutSymlink, "symbolic link", "symbolic links"},
		{wire.LeftOutBeingWritten, "file that is still being written", "files that are still being written"},
		{wire.LeftOutInvalidName, "name that makes no key", "names that make no key"},
		{wire.LeftOutUnreadable, "unreadable file or folder", "unreadable files or folders"},
		{wire.LeftOutSpecial, "pipe, socket or device", "pipes, sockets or devices"},
		{LeftOutAmongResults, "object in results/, where jobs take none", "objects in results/, where jobs take none"},
		{wire.LeftOutExcluded, "excluded", "excluded"},
		{wire.LeftOutHidden, "hidden file or folder", "hidden files or folders"},
		{wire.LeftOutSystem, "system file or folder", "system files or folders"},
	} {
		if count := l.reasons[r.reason]; count > 0 {
			parts = append(parts, countOf(count, r.one, r.many))
		}
	}
	return parts
}

func countOf(count int64, one, many string) string {
	if count == 1 {
		return "1 " + one
	}
	return fmt.Sprint(count, " ", many)
}
