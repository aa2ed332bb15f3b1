package s3client

import (
	"context"
	"errors"
	"slices"
	"strings"
)

const (
	// listPage is the most keys that S3 lists at once.
	listPage = 1000
	// maxPending bounds the objects that a sorted listing holds back for each level of folders.
	maxPending = 10 * listPage
)

// ErrUnordered is returned when a server lists its keys neither in their byte order nor folder by folder.
var ErrUnordered = errors.New("the server does not list its keys in order")

// ListSorted calls visit for each object that has the prefix, in the byte order of the keys, until visit
// returns an error. progress is called whenever the server has answered.
//
// Errors: ErrUnordered, visit's, and those of List.
func (r *Reader) ListSorted(ctx context.Context, prefix string, progress func(), visit func(Object) error) error {
	list := func(prefix string, isRecursive bool, visit func(Object) bool) error {
		return r.list(ctx, prefix, isRecursive, listPage, func(o Object) bool {
			progress()
			return visit(o)
		})
	}

	s := &sorter{list: list, visit: visit, maxPending: maxPending}
	return s.walk(prefix)
}

// sorter puts a listing into byte order. A server that lists folder by folder, as SeaweedFS does, sorts the names
// of each folder without their slash. So it lists "train/a" before "train.csv", although '.' is below '/'.
//
// Such a key is a *sibling* of the folder: it begins with the folder's name and a byte below '/'. The keys of
// a folder wait until the listing has passed its siblings. Only if too many wait, a further request asks for those.
type sorter struct {
	// list visits what has a prefix. Unless it is recursive, a key that ends with a slash stands for a folder.
	list       func(prefix string, isRecursive bool, visit func(Object) bool) error
	visit      func(Object) error
	maxPending int

	// previous is the last key that has been visited.
	previous string
}

// stretch is one recursive listing of a sorter.
type stretch struct {
	*sorter
	prefix string
	// after is the last key that had been visited before.
	after string

	pending []Object // sorted
	latest  string   // the key that has arrived last
	// asked has the folders, without their slash, whose siblings have been visited.
	asked map[string]bool
}

func (s *sorter) walk(prefix string) error {
	st := &stretch{sorter: s, prefix: prefix, after: s.previous, asked: map[string]bool{}}

	var failure error
	err := s.list(prefix, true, func(o Object) bool {
		failure = st.add(o)
		return failure == nil
	})
	if failure != nil {
		return failure
	} else if err != nil {
		return err
	}

	st.latest = "" // nothing more can arrive
	return st.drain()
}

func (s *sorter) emit(o Object) error {
	if o.Key <= s.previous {
		return ErrUnordered
	}

	s.previous = o.Key
	return s.visit(o)
}

func compareKeys(a, b Object) int { return strings.Compare(a.Key, b.Key) }

func (st *stretch) add(o Object) error {
	st.latest = o.Key
	if o.Key > st.after && !st.isSiblingOfAsked(o.Key) {
		i, _ := slices.BinarySearchFunc(st.pending, o, compareKeys)
		st.pending = slices.Insert(st.pending, i, o)
	}
	return st.drain()
}

func (st *stretch) isSiblingOfAsked(key string) bool {
	for i := len(st.prefix); i < len(key); i++ {
		if key[i] < '/' && st.asked[key[:i]] {
			return true
		}
	}
	return false
}

// drain visits the pending objects before which no other can arrive.
func (st *stretch) drain() (err error) {
	for len(st.pending) > 0 && err == nil {
		first := st.pending[0]

		switch folder, isOpen := st.openFolderOf(first.Key); {
		case !isOpen:
			st.pending = st.pending[1:]
			err = st.emit(first)
		case len(st.pending) < st.maxPending:
			return nil
		default:
			st.asked[folder] = true
			err = st.visitSiblings(folder)
		}
	}
	return err
}

// openFolderOf returns the outermost folder of a key whose siblings may still arrive.
func (st *stretch) openFolderOf(key string) (folder string, isOpen bool) {
	for i := len(st.prefix); i < min(len(key), len(st.latest)); i++ {
		if key[i] == '/' && st.latest[i] <= '/' && !st.asked[key[:i]] {
			return key[:i], true
		}
		if key[i] != st.latest[i] {
			break
		}
	}
	return "", false
}

// visitSiblings visits the siblings of a folder that have not been visited yet.
func (st *stretch) visitSiblings(folder string) error {
	if isSibling(st.previous, folder) && strings.HasPrefix(st.latest, folder+"/") {
		return nil // one has come before the folder, so this server lists in byte order
	}

	var siblings []Object
	err := st.list(folder, false, func(o Object) bool {
		if isSibling(o.Key, folder) && o.Key > st.previous {
			siblings = append(siblings, o)
		}
		return true
	})
	if err != nil {
		return err
	}

	slices.SortFunc(siblings, compareKeys)
	for _, o := range siblings {
		if strings.HasSuffix(o.Key, "/") {
			err = st.walk(o.Key)
		} else {
			err = st.emit(o)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func isSibling(key, folder string) bool {
	rest, hasName := strings.CutPrefix(key, folder)
	return hasName && rest != "" && rest[0] < '/'
}
