package session

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/notes"
	"github.com/framedb/framedb/internal/jobs/schedule"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// fullBucket refuses all saves until roomAt.
type fullBucket struct {
	Parts
	roomAt time.Time

	mu    sync.Mutex
	saved []string
}

func (b *fullBucket) Save(_ context.Context, _ *schedule.Task, answers []byte, check func() error) error {
	if time.Now().Before(b.roomAt) {
		return wire.Errorf(wire.CodeDiskFull, "it is full")
	}
	if err := check(); err != nil {
		return err
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	b.saved = append(b.saved, string(answers))
	return nil
}

// smallBucket can never hold more than smallBucketSize bytes.
type smallBucket struct{ Results }

const smallBucketSize = 10

func (smallBucket) CheckFits(_ wire.FrameDBID, size int64) error {
	if size > smallBucketSize {
		return wire.Errorf(wire.CodeTooLarge, "it exceeds the bucket's size")
	}
	return nil
}

type standingVersion struct{ Control }

func (standingVersion) IsSuperseded(context.Context, wire.FrameDBID) (bool, error) { return false, nil }

// changingFile has the ctime 2 when it is read for its checksum. With isReplaced, it also has another stamp.
type changingFile struct {
	Inputs
	isReplaced bool
}

func (f changingFile) Confirm(context.Context, *schedule.Task, bool) error {
	if f.isReplaced {
		return errInputChanged
	}
	return nil
}

func (changingFile) Checksum(context.Context, *schedule.Task) (objects.Sum, bodies.FileState, error) {
	return objects.SumOf([]byte("file")), bodies.FileState{Changed: 2}, nil
}

// holding returns a session whose worker holds a linked file, as its item 0.
func holding(t *testing.T, bucket *fullBucket, file changingFile, hello jobwire.Hello) (*session, *lease) {
	l := &lease{task: schedule.Task{IsLinked: true}}
	job := Job{Control: standingVersion{}, Inputs: file, Parts: bucket, Results: smallBucket{}}

	return &session{job: job, hello: &hello, storing: t.Context(), reading: t.Context(), leases: map[uint64]*lease{0: l}}, l
}

func sendSaves(t *testing.T, se *session, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if err := se.takeSave(&jobwire.Message{Op: jobwire.OpSave, Data: []byte(text)}); err != nil {
			t.Fatal(err)
		}
	}
}

func TestSaveWaitsForRoomBeforeTheNextMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := &fullBucket{roomAt: time.Now().Add(storePatience / 2)}
		se, _ := holding(t, bucket, changingFile{}, jobwire.Hello{})

		sendSaves(t, se, "a")
		if !slices.Equal(bucket.saved, []string{"a"}) {
			t.Errorf("got the saves %q, want a", bucket.saved)
		}
	})
}

func TestSavesOutlastALongOutageBeforeAPartialResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := &fullBucket{roomAt: time.Now().Add(10 * storePatience)}
		se, l := holding(t, bucket, changingFile{}, jobwire.Hello{})

		sendSaves(t, se, "a", "b")
		l.partial = &partialResult{Partial: &jobwire.Partial{}, outcome: notes.Note{Kind: notes.Return}}
		se.notePartial(l)
		se.stores.Wait()

		slices.Sort(bucket.saved)
		if !slices.Equal(bucket.saved, []string{"a", "b"}) {
			t.Errorf("got the saves %q, want a and b", bucket.saved)
		}
	})
}

func TestSaveThatCanNeverFitDoesNotHoldItsObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := &fullBucket{roomAt: time.Now().Add(time.Hour)}
		se, l := holding(t, bucket, changingFile{}, jobwire.Hello{})

		sendSaves(t, se, "more than the bucket's size")
		l.lateSaves.Wait()
		if !time.Now().Before(bucket.roomAt) {
			t.Error("got a save that waits for room, want it dropped")
		}
	})
}

func TestLateSavesAreBoundedAndEndWithTheirLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		se, l := holding(t, &fullBucket{roomAt: time.Now().Add(time.Hour)}, changingFile{}, jobwire.Hello{})
		se.lateBytes.Store(maxLateBytes - 3)

		sendSaves(t, se, "aa", "bb")
		if got := maxLateBytes - se.lateBytes.Load(); got != 1 {
			t.Errorf("got room for %d bytes, want 1", got)
		}

		se.settle(l, notes.Note{Kind: notes.Return})
		began := time.Now()
		se.stores.Wait()
		if got := maxLateBytes - se.lateBytes.Load(); got != 3 || time.Since(began) > storePatience {
			t.Errorf("got room for %d bytes after %v, want 3 at once", got, time.Since(began))
		}
	})
}

func TestSaveForAChangedFileCountsOnlyForRows(t *testing.T) {
	for hasRows, want := range map[bool]int{true: 1, false: 0} {
		bucket := &fullBucket{}
		se, _ := holding(t, bucket, changingFile{isReplaced: true}, jobwire.Hello{Rows: hasRows})

		sendSaves(t, se, "a")
		if len(bucket.saved) != want {
			t.Errorf("rows %t: got %d saves, want %d", hasRows, len(bucket.saved), want)
		}
	}
}
