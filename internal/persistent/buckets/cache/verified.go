package cache

import (
	"context"
	"errors"
	"io"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/lib/retry"
)

const (
	// generationSize bounds the memory of verified files, to twice this many and about 25 MiB.
	generationSize = 100_000
	// clockTick is the resolution of a file's ctime. A change within it may leave the ctime as it is.
	clockTick = 20 * time.Millisecond
	// worthATick is the size from which a second verification costs more than waiting for a tick.
	worthATick = 64 << 20
	// pieceSize is the size of one read. It fits the processor's cache, where the checksum finds it.
	pieceSize = 256 << 10
)

// errWrongFile is returned when a file does not have its object's bytes.
var errWrongFile = errors.New("the file does not have the object's checksum")

// fileState changes whenever the bytes of a file are written.
type fileState struct {
	device, inode uint64
	size, ctime   int64
	sum           objects.Sum // what the bytes should have
}

func stateOf(file *os.File, sum objects.Sum) (fileState, error) {
	var info unix.Stat_t
	err := unix.Fstat(int(file.Fd()), &info)
	return fileState{device: uint64(info.Dev), inode: info.Ino, size: info.Size, ctime: info.Ctim.Nano(), sum: sum}, err
}

// verified remembers files that had the right bytes. It forgets those that were not asked for
// during a whole generation.
type verified struct {
	mu         sync.Mutex
	young, old map[fileState]struct{} // guarded by mu
}

func (v *verified) has(state fileState) bool {
	v.mu.Lock()
	_, isYoung := v.young[state]
	_, isOld := v.old[state]
	v.mu.Unlock()

	if isOld && !isYoung {
		v.add(state)
	}
	return isYoung || isOld
}

func (v *verified) add(state fileState) {
	v.mu.Lock()
	defer v.mu.Unlock()

	if v.young == nil || len(v.young) >= generationSize {
		v.young, v.old = map[fileState]struct{}{}, v.young
	}
	v.young[state] = struct{}{}
}

// verify returns nil if file has the checksum. It reads the file unless it has done so since the
// last change. If the bytes are wrong, it calls damaged, once for all who wait.
//
// Errors: errWrongFile, and those of flights.do.
func (s *Service) verify(ctx context.Context, patience <-chan struct{}, file *os.File, sum objects.Sum, damaged func(context.Context)) error {
	state, err := stateOf(file, sum)
	if err != nil || s.verified.has(state) {
		return err
	}

	path := file.Name() // the flight may outlive the caller's descriptor
	return s.verifications.do(ctx, patience, state, func(ctx context.Context) error {
		if s.verified.has(state) { // by a flight that has just ended
			return nil
		}

		err := s.verifyPath(ctx, path, state)
		if err == errWrongFile {
			damaged(ctx)
		}
		return err
	})
}

func (s *Service) verifyPath(ctx context.Context, path string, want fileState) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()

	age := func() time.Duration { return time.Since(time.Unix(0, want.ctime)).Abs() }
	if age() < clockTick && want.size >= worthATick {
		retry.Sleep(ctx, clockTick)
	}
	isSettled := age() >= clockTick

	sum, err := s.sumOf(ctx, file)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil || sum != want.sum {
		return errWrongFile
	}

	if now, err := stateOf(file, sum); err != nil || now != want {
		return errors.New("the file was changed or removed during its verification")
	}
	if isSettled {
		s.verified.add(want)
	}
	return nil
}

func (s *Service) sumOf(ctx context.Context, file *os.File) (objects.Sum, error) {
	buffer := s.cfg.Buffers.Get(pieceSize)
	defer s.cfg.Buffers.Put(buffer)

	summer := objects.NewSummer()
	for ctx.Err() == nil {
		n, err := file.Read(buffer.Bytes[:pieceSize])
		summer.Write(buffer.Bytes[:n])

		if err == io.EOF {
			break
		} else if err != nil {
			return objects.Sum{}, err
		}
	}
	return summer.Sum(), ctx.Err()
}
