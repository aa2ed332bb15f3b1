package jobs

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
)

// twinPairs is how many pairs of files with one size and one time each link has. Only swaps change them.
const twinPairs = 2

const twinPrefix = "twin-"

func (r *round) twinsOf(member string, pair int) (a, b place) {
	return place{member, fmt.Sprint(r.linked.prefix, twinPrefix, pair, "a")}, place{member, fmt.Sprint(r.linked.prefix, twinPrefix, pair, "b")}
}

func (r *round) writeTwins() {
	for _, member := range r.members {
		texts := map[string]string{}
		for pair := range twinPairs {
			a, b := r.twinsOf(member, pair)
			for _, at := range []place{a, b} {
				_, name := r.fileOf(at)
				r.contents[at] = fmt.Append(nil, kindFine, " ", member, name)
				texts[name] = string(r.contents[at])
			}
		}
		r.linked.origins[member].WriteTwins(texts)
	}
}

// disguise changes what the stamps of linked files say, or their bytes, but not both.
func (r *round) disguise() {
	r.touchOrCopy()
	r.touchOrCopy()
	r.swap()
}

func (r *round) swap() {
	a, b := r.twinsOf(r.someMember(), r.random.IntN(twinPairs))
	origin, nameA := r.fileOf(a)
	_, nameB := r.fileOf(b)

	origin.Swap(nameA, nameB)
	r.contents[a], r.contents[b] = r.contents[b], r.contents[a]
}

// plainFiles returns the linked files that have no twin.
func (r *round) plainFiles() []place {
	return slices.DeleteFunc(r.places(), func(at place) bool {
		origin, name := r.fileOf(at)
		return origin == nil || strings.HasPrefix(name, twinPrefix)
	})
}

// touchOrCopy gives a file another time. A copy also has another inode.
func (r *round) touchOrCopy() {
	files := r.plainFiles()
	if len(files) == 0 {
		return
	}

	at := files[r.random.IntN(len(files))]
	if origin, name := r.fileOf(at); r.random.IntN(2) == 0 {
		origin.Change(func() error {
			return errors.Join(os.WriteFile(origin.Join(".copy"), r.contents[at], 0o644), os.Rename(origin.Join(".copy"), origin.Join(name)))
		})
	}
	r.write(at, r.contents[at])
}
