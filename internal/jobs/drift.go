package jobs

import (
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/framedb/framedb/internal/persistent/bodies"
)

const (
	// maxRoster bounds the bytes of a roster. It suffices for about a million names that share nothing.
	maxRoster = 32 << 20
	// maxDriftNames is how many files of each kind a run names.
	maxDriftNames = 5
)

// roster is a queue of sorted names. Each is stored without the beginning that it shares with the previous one.
type roster struct {
	data []byte
	last string
	// isFull is true if the names after last are unknown.
	isFull bool
}

func (r *roster) add(name string) {
	if len(r.data) >= maxRoster {
		r.isFull = true
		return
	}

	shared := 0
	for shared < min(len(name), len(r.last)) && name[shared] == r.last[shared] {
		shared++
	}

	r.data = binary.BigEndian.AppendUint16(r.data, uint16(shared))
	r.data = binary.BigEndian.AppendUint16(r.data, uint16(len(name)-shared))
	r.data, r.last = append(r.data, name[shared:]...), name
}

// take removes the name that follows the previous one. It returns "" at the end.
func (r *roster) take(previous string) string {
	if len(r.data) == 0 {
		return ""
	}

	shared, end := binary.BigEndian.Uint16(r.data), 4+binary.BigEndian.Uint16(r.data[2:])
	name := previous[:shared] + string(r.data[4:end])
	r.data = r.data[end:]
	return name
}

// someFiles counts files, and has the first names in quotes.
type someFiles struct {
	count int
	names []string
}

func (f *someFiles) add(name string) {
	f.count++
	if len(f.names) < maxDriftNames {
		f.names = append(f.names, fmt.Sprintf("%.200q", name))
	}
}

func (f *someFiles) join(other someFiles) {
	f.count += other.count
	f.names = append(f.names, other.names[:min(len(other.names), maxDriftNames-len(f.names))]...)
}

func (f someFiles) String() string {
	text := strings.Join(f.names, ", ")
	if more := f.count - len(f.names); more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}

// drift is how a job's linked files have changed during a run.
type drift struct{ vanished, appeared someFiles }

func (d *drift) join(other drift) {
	d.vanished.join(other.vanished)
	d.appeared.join(other.appeared)
}

// String returns the text of wire.JobProgress.Drift.
func (d drift) String() string {
	var lines []string
	if d.vanished.count > 0 {
		lines = append(lines, fmt.Sprintf("files have vanished during the run: %s. "+
			"A file gets no result unless it outlasts its call, so move or delete inputs after the run", d.vanished))
	}
	if d.appeared.count > 0 {
		lines = append(lines, fmt.Sprintf("files have appeared during the run, and count as inputs: %s. "+
			"If the function writes them, choose another directory, or leave them out with exclude", d.appeared))
	}
	return strings.Join(lines, "\n")
}

// rollCall rides on the listing of a pass. The first of a run fills a roster, and later ones compare with that.
// A scan's own report would not do, because anybody's scan may be the one that finds a change.
type rollCall struct {
	folder  string
	isFirst bool
	roster  roster
	// expected is the lowest name of the roster that the listing has not passed, or "".
	expected string
	drift    drift
}

// newRollCall returns nil for a pass that is provisional, or that expects files to come and go.
func (p *pass) newRollCall() *rollCall {
	if p.awaited != nil || p.isFollowed {
		return nil
	}

	p.c.mu.Lock()
	defer p.c.mu.Unlock()

	r := &rollCall{folder: p.definition.Folder, isFirst: p.linked.first == nil}
	if !r.isFirst {
		r.roster = *p.linked.first
		r.expected = r.roster.take("")
	}
	return r
}

func (r *rollCall) note(input *bodies.Entry) {
	if r == nil || !input.Linked {
		return
	}

	name := strings.TrimPrefix(string(input.Key), r.folder)
	if r.isFirst {
		r.roster.add(name)
		return
	}

	r.passUntil(name)
	if name == r.expected {
		r.expected = r.roster.take(name)
	} else if r.expected != "" || !r.roster.isFull {
		r.drift.appeared.add(name)
	}
}

func (r *rollCall) passUntil(name string) {
	for r.expected != "" && r.expected < name {
		r.drift.vanished.add(r.expected)
		r.expected = r.roster.take(r.expected)
	}
}

// finishLocked follows a complete listing.
func (r *rollCall) finishLocked(linked *linkedFiles) {
	switch {
	case r == nil:
	case r.isFirst:
		linked.first = &r.roster
	default:
		r.passUntil(beyondKeys)
		linked.drift = r.drift
	}
}
