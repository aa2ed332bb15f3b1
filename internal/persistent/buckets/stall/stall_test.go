package stall

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// pipeStore passes bytes on like a connection. It hangs where hangs is set.
type pipeStore struct {
	bodies.Store
	hangs  bool
	text   string
	source io.Reader // what the last write was given
}

func (s *pipeStore) Write(ctx context.Context, _ bodies.Name, r io.Reader, _ int64) error {
	s.source = r
	if _, err := io.Copy(io.Discard, r); err != nil || !s.hangs {
		return errors.Join(err, ctx.Err())
	}

	<-ctx.Done()
	return ctx.Err()
}

func (s *pipeStore) Open(ctx context.Context, _ bodies.Section) (io.ReadCloser, error) {
	end := readerFunc(func([]byte) (int, error) {
		if s.hangs {
			<-ctx.Done()
		}
		if ctx.Err() != nil {
			return 0, ctx.Err()
		}
		return 0, io.EOF
	})
	return io.NopCloser(io.MultiReader(strings.NewReader(s.text), end)), nil
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

func isWaitable(err error) bool {
	return errors.Is(err, wire.ErrUnavailable) && wire.AsError(err).RetryAfter > 0
}

func TestWatchdogEndsOnlyWhatTheStoreHoldsUp(t *testing.T) {
	for _, hangs := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			pipe := &pipeStore{hangs: hangs, text: "abc"}
			store := Store{Next: pipe, What: "the store", Limit: Limit}

			slowCaller := readerFunc(func([]byte) (int, error) {
				<-time.After(2 * Limit)
				return 0, io.EOF
			})
			if err := store.Write(t.Context(), bodies.Name{}, slowCaller, -1); (err != nil) != hangs || isWaitable(err) != hangs {
				t.Errorf("write, hanging %v: got %v", hangs, err)
			}
			if _, err := pipe.source.Read(make([]byte, 1)); err == nil || err == io.EOF {
				t.Errorf("got %v from the source after the write has returned, want a refusal", err)
			}

			body, err := store.Open(t.Context(), bodies.Section{Length: 3})
			if err != nil {
				t.Fatal(err)
			}
			defer body.Close()

			<-time.After(2 * Limit)
			if _, err := io.ReadAll(body); (err != nil) != hangs || isWaitable(err) != hangs {
				t.Errorf("read, hanging %v: got %v", hangs, err)
			}
		})
	}
}

func TestWatchdogTakesAnEarlyEndForABrokenConnection(t *testing.T) {
	store := Store{Next: &pipeStore{text: "ab"}, What: "the store", Limit: time.Hour}
	body, err := store.Open(t.Context(), bodies.Section{Length: 3})
	if err != nil {
		t.Fatal(err)
	}
	defer body.Close()

	if _, err := io.ReadAll(body); !isWaitable(err) {
		t.Errorf("got %v, want an error for which the reader waits", err)
	}
}
