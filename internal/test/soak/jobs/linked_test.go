package jobs

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/linktest"
)

// linkedEvery says that each third key of a bucket is a linked file.
const linkedEvery = 3

// linkedFolder is the part of a round's folder that each bucket links to a directory of its own.
type linkedFolder struct {
	prefix  string
	origins map[string]*linktest.Origin // by bucket
	// vanished has the content of the files that can return as they were.
	vanished map[place][]byte
	// sums has the checksum of the content behind each stamp that the test has made.
	sums map[fileVersion]objects.Sum
}

// fileVersion has the bucket, because different files of two buckets can have the same key, size and time.
type fileVersion struct {
	bucket string
	stamp  objects.Sum
}

func (r *round) link() {
	r.linked = linkedFolder{
		prefix: r.folder + "linked/", origins: map[string]*linktest.Origin{}, vanished: map[place][]byte{}, sums: map[fileVersion]objects.Sum{},
	}

	for _, member := range r.members {
		origin := linktest.NewOrigin(r.t)
		r.linked.origins[member] = origin
		r.request(http.MethodPost, "/v1/buckets/"+member+"/links", fmt.Appendf(nil, `{"folder": %q, "origin": %q}`, r.linked.prefix, origin.Path))
	}
}

// fileOf returns nil for a place that is not linked.
func (r *round) fileOf(at place) (origin *linktest.Origin, name string) {
	name, isLinked := strings.CutPrefix(at.key, r.linked.prefix)
	if !isLinked {
		return nil, ""
	}
	return r.linked.origins[at.bucket], name
}

// write puts an object, or overwrites a file in place. A file that has vanished may return instead.
func (r *round) write(at place, content []byte) {
	origin, name := r.fileOf(at)
	former, hasVanished := r.linked.vanished[at]
	delete(r.linked.vanished, at)

	switch {
	case origin == nil:
		r.request(http.MethodPut, at.path(), content)
	case hasVanished && r.random.IntN(4) > 0:
		origin.Rename("."+name, name)
		content = former
	default:
		origin.Write(name, string(content))
		header, _ := r.request(http.MethodHead, at.path(), nil)
		stamp, _ := objects.ParseSum(header.Get(wire.HeaderChecksum))
		r.linked.sums[fileVersion{at.bucket, stamp}] = objects.SumOf(content)
	}
	r.contents[at] = content
}

// remove deletes an object, or hides a file.
func (r *round) remove(at place) {
	if origin, name := r.fileOf(at); origin == nil {
		r.request(http.MethodDelete, at.path(), nil)
	} else if content, exists := r.contents[at]; exists {
		origin.Rename(name, "."+name)
		r.linked.vanished[at] = content
	}
	delete(r.contents, at)
}

// loseMount demands that no file counts as deleted while its mount is missing, also after a restart.
func (r *round) loseMount() {
	member := r.someMember()
	listing := "/v1/framedbs/" + member + "/objects?prefix=" + r.linked.prefix
	r.awaitScan(member, wire.LinkReady)
	_, before := r.request(http.MethodGet, listing, nil)

	r.linked.origins[member].Unmount()
	defer r.linked.origins[member].Mount()
	if !strings.Contains(string(before), `"key"`) {
		return // a link without files has none to lose
	}

	if r.random.IntN(2) == 0 {
		r.killAgent()
	}
	r.awaitScan(member, wire.LinkUnavailable)

	for _, at := range r.places() {
		if origin, _ := r.fileOf(at); origin == nil || at.bucket != member {
			continue
		}
		if res, text, _ := r.someAgent().Request(http.MethodGet, at.path(), nil, nil); res != nil && res.StatusCode != http.StatusServiceUnavailable {
			r.t.Errorf("%v: got %d %.200s without the mount, want unavailable", at, res.StatusCode, text)
		}
	}

	if _, after := r.request(http.MethodGet, listing, nil); string(after) != string(before) {
		r.t.Errorf("got the listing %s without the mount, want %s", after, before)
	}
}

func (r *round) awaitScan(member string, want wire.LinkState) {
	testkit.Eventually(r.t, func() error {
		_, text := r.request(http.MethodPost, "/v1/buckets/"+member+"/scan", []byte("{}"))
		if !strings.Contains(string(text), fmt.Sprintf(`"state":%q`, want)) {
			return fmt.Errorf("got %s, want a link that is %s", text, want)
		}
		return nil
	})
}

// unlink also succeeds if an answer was lost, so that the repeated request finds no link.
func (r *round) unlink() {
	testkit.Eventually(r.t, func() error {
		res, _, err := r.someAgent().Request(http.MethodDelete, "/v1/buckets/site/links?folder="+r.linked.prefix, nil, nil)
		if res != nil && res.StatusCode == http.StatusNotFound {
			return nil
		}
		return err
	})

	for _, a := range r.agents {
		testkit.Eventually(r.t, func() error {
			_, text, err := a.Request(http.MethodGet, "/v1/storage", nil, nil)
			if err == nil && strings.Contains(string(text), `"links"`) {
				err = fmt.Errorf("%s still has links", a.Name)
			}
			return err
		})
	}
}
