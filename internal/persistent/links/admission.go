package links

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"sync"

	"github.com/framedb/framedb/internal/lib/hang"
)

// admissions is what this process knows of roots without a bucket's database. It is safe for concurrent use.
type admissions struct {
	mu sync.Mutex
	// admitted has the root with which each link has last passed admit. It is guarded by mu.
	admitted map[linkKey]rootState
	// checked has the grant of each origin as an admin has last asked to link it. It stands in until the
	// first scan stores one, and is guarded by mu.
	checked map[string]*grant
}

// rootState changes whenever something else takes a root's place.
type rootState struct {
	path, real, identity string
	owner                owner
	// followed has the same of each followed directory.
	followed string
}

func (d *directory) state() rootState {
	root := rootState{path: d.path, real: d.real, identity: d.identity(), owner: d.owner()}
	for _, followed := range d.followed {
		root.followed += fmt.Sprintf("%#v", followed.state())
	}
	return root
}

func (a *admissions) has(key linkKey, root rootState) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.admitted[key] == root
}

func (a *admissions) add(key linkKey, root rootState) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.admitted[key] = root
}

// forgetUnless forgets the links that no longer exist.
func (a *admissions) forgetUnless(exists func(linkKey) bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.admitted, func(key linkKey, _ rootState) bool { return !exists(key) })
}

func (a *admissions) checkedAt(origin string) *grant {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.checked[origin]
}

func (a *admissions) noteChecked(origin string, g *grant) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.checked[origin] = g
}

// admit lets a read use only a root that is what was linked. It asks the bucket's database only if the
// root has changed since the last read.
//
// Errors: ErrUnavailable, ctx's.
func (l *link) admit(ctx context.Context, t tree, w *hang.Watch) error {
	d, isDirectory := t.(*directory)
	if !isDirectory {
		return nil
	}

	root := d.state()
	if l.service.admissions.has(l.key(), root) {
		return nil
	}

	var m memory
	err := w.Aside(func() (err error) {
		m, err = l.recall(ctx)
		return err
	})
	if err != nil {
		return cmp.Or(ctx.Err(), unavailable("bucket %s does not tell which directory %q has linked: %v", l.bucket, l, err))
	}

	isRetargeted, err := l.checkGrant(t, m)
	if err == nil && !isRetargeted {
		err = l.checkWitnesses(ctx, t, m)
	}
	if err == nil {
		l.service.admissions.add(l.key(), root)
	}
	return err
}
