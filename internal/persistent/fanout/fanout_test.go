package fanout

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"
)

const text = "a stream of several pieces"

var errDisk = errors.New("the disk fails")

// sink is a Writer that fails or hangs after some bytes.
type sink struct {
	stopAt int // -1 never stops, and len(text) stops after the last byte
	hangs  bool

	got   bytes.Buffer
	ended error
}

func (s *sink) writer(release <-chan struct{}) Writer {
	return func(_ context.Context, r io.Reader) error {
		if s.stopAt >= 0 {
			if _, err := io.CopyN(&s.got, r, int64(s.stopAt)); err != nil {
				return err
			}
			if !s.hangs {
				return errDisk
			}
			<-release
		}

		_, s.ended = io.Copy(&s.got, r)
		return s.ended
	}
}

func write(ctx context.Context, r io.Reader, sinks ...*sink) ([]int, error) {
	release := make(chan struct{})
	defer synctest.Wait()
	defer close(release)
	defer synctest.Wait()

	var writers []Writer
	for _, s := range sinks {
		writers = append(writers, s.writer(release))
	}
	return Quorum{Need: 2, Grace: time.Second}.Write(ctx, r, make([]byte, 4), writers)
}

func TestWriteSucceedsWithoutOneWriter(t *testing.T) {
	for stopAt := range len(text) + 1 {
		for _, hangs := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				first, bad, last := &sink{stopAt: -1}, &sink{stopAt: stopAt, hangs: hangs}, &sink{stopAt: -1}
				start := time.Now()

				stored, err := write(t.Context(), strings.NewReader(text), first, bad, last)
				if err != nil || !slices.Equal(stored, []int{0, 2}) || first.got.String() != text || last.got.String() != text {
					t.Fatalf("stop at %d: got %v, %v, %q and %q, want the text in 0 and 2", stopAt, stored, err, &first.got, &last.got)
				}
				if waited := time.Since(start); (waited == time.Second) != hangs {
					t.Errorf("stop at %d, hangs %v: waited %v, want one grace only for a writer that hangs", stopAt, hangs, waited)
				}
				if hangs && bad.ended == nil && bad.got.String() != text {
					t.Errorf("stop at %d: the dropped writer got %q and a clean end, want an error", stopAt, &bad.got)
				}
			})
		}
	}
}

func TestWriteWaitsForAllWritersThatKeepUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := iotest.DataErrReader(strings.NewReader(text))
		stored, err := write(t.Context(), source, &sink{stopAt: -1}, &sink{stopAt: -1}, &sink{stopAt: -1})
		if err != nil || len(stored) != 3 {
			t.Errorf("got %v and %v, want all three", stored, err)
		}
	})
}

func TestWriteFailsWithoutTwoWriters(t *testing.T) {
	for stopAt := range len(text) + 1 {
		synctest.Test(t, func(t *testing.T) {
			source := strings.NewReader(text)
			_, err := write(t.Context(), source, &sink{stopAt: 0}, &sink{stopAt: -1}, &sink{stopAt: stopAt})

			failure, _ := errors.AsType[*Error](err)
			if failure == nil || !slices.Equal(failure.Failures, []error{errDisk, errDisk}) {
				t.Errorf("stop at %d: got %v, want both failures", stopAt, err)
			}
			if stopAt == 0 && source.Len() != len(text) {
				t.Errorf("got %d unread bytes, want all, so that the caller can repeat the write", source.Len())
			}
		})
	}
}

func TestWriteGivesNoWriterACleanEndAfterItsSourceFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sinks := []*sink{{stopAt: -1}, {stopAt: -1}}
		_, err := write(t.Context(), io.MultiReader(strings.NewReader(text), iotest.ErrReader(errDisk)), sinks...)
		if err != errDisk || sinks[0].ended == nil || sinks[1].ended == nil {
			t.Errorf("got %v, and the ends %v and %v, want errors for all", err, sinks[0].ended, sinks[1].ended)
		}
	})
}

func TestWriteEndsWithItsContextWhileNeededWritersHang(t *testing.T) {
	for stopAt := range len(text) + 1 {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()

			_, err := write(ctx, strings.NewReader(text), &sink{stopAt: -1}, &sink{stopAt: stopAt, hangs: true})
			if err != context.DeadlineExceeded {
				t.Errorf("stop at %d: got %v, want the context's error", stopAt, err)
			}
		})
	}
}

func TestCallCancelsASlowCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var cause error
		err := Quorum{Need: 1, Grace: time.Second}.Call(t.Context(), []func(context.Context) error{
			func(context.Context) error { return nil },
			func(ctx context.Context) error {
				<-ctx.Done()
				cause = context.Cause(ctx)
				return cause
			},
		})

		synctest.Wait()
		if err != nil || cause != ErrTooSlow {
			t.Errorf("got %v and the cause %v, want success and ErrTooSlow", err, cause)
		}
	})
}
