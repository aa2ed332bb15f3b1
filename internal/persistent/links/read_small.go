package links

import (
	"context"
	"io"
	"maps"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/hang"
)

// parallelReads is how many distant files one call fetches or examines at once.
const parallelReads = 64

// ReadSmall returns the bytes of those of the linked files that still have the given size and stamp.
// The caller gets each other one by itself, and so learns why it is missing.
func (s *Service) ReadSmall(ctx context.Context, bucket wire.FrameDBID, wanted []objects.Info) map[objects.Key][]byte {
	data := make(map[objects.Key][]byte, len(wanted))

	for _, l := range s.linksOf(bucket, "") {
		files := slices.DeleteFunc(slices.Clone(wanted), func(info objects.Info) bool { return !overlaps(&l.Link, string(info.Key)) })
		if len(files) > 0 && l.isMounted() {
			maps.Copy(data, l.readMounted(ctx, files))
			files = slices.DeleteFunc(files, func(info objects.Info) bool { return data[info.Key] != nil })
		}
		if l.isS3() || !l.isHere() {
			maps.Copy(data, l.fetchSmall(ctx, files))
		}
	}
	return data
}

// Read returns the bytes of one version of a small linked file.
//
// Errors: ErrConflict (it has changed or is gone), ErrForbidden, ErrCorrupt, ErrUnavailable.
func (s *Service) Read(ctx context.Context, bucket wire.FrameDBID, info objects.Info) ([]byte, error) {
	l := s.linkOf(bucket, info.Key)
	if l == nil {
		return nil, errReplaced(info.Key)
	}
	return l.readAll(ctx, info)
}

func (l *link) readAll(ctx context.Context, info objects.Info) ([]byte, error) {
	data, _, err := objects.New(oneObject{object: l.newObject(info)}).ReadAll(ctx, info.Key, info.Size)
	return data, err
}

// readMounted opens the origin only once.
func (l *link) readMounted(ctx context.Context, files []objects.Info) map[objects.Key][]byte {
	data, _ := enter(ctx, l, func(ctx context.Context, t tree, _ *hang.Watch) (map[objects.Key][]byte, error) {
		data := make(map[objects.Key][]byte, len(files))
		for _, info := range files {
			if bytes, err := l.readWhole(ctx, t, info); err == nil {
				data[info.Key] = bytes
			}
		}
		return data, nil
	})
	return data
}

func (l *link) readWhole(ctx context.Context, t tree, info objects.Info) ([]byte, error) {
	f, err := l.statVersion(ctx, t, info.Key, info.Sum)
	if err != nil {
		return nil, err
	}

	r, err := t.open(ctx, f, 0, f.size)
	if err != nil {
		return nil, err
	}
	defer r.Close()

	data := make([]byte, f.size)
	_, err = io.ReadFull(r, data)
	return data, err
}

// fetchSmall gives up when the origin is unavailable, so that a batch waits for it only once.
func (l *link) fetchSmall(ctx context.Context, files []objects.Info) map[objects.Key][]byte {
	var mu sync.Mutex
	data := map[objects.Key][]byte{} // guarded by mu

	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelReads)
	for _, info := range files {
		group.Go(func() error {
			bytes, err := l.readAll(ctx, info)
			if err == nil {
				mu.Lock()
				defer mu.Unlock()
				data[info.Key] = bytes
			} else if wire.CodeOf(err) == wire.CodeUnavailable {
				return err
			}
			return nil
		})
	}

	group.Wait()
	return data
}

// oneObject is a backend that can only open this object.
type oneObject struct {
	objects.Backend
	object objects.Object
}

func (b oneObject) Open(context.Context, objects.Key, objects.GetOptions) (objects.Object, error) {
	return b.object, nil
}
