package integration

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"github.com/framedb/framedb/internal/memory/framecache"
	"github.com/framedb/framedb/internal/memory/sharedmem"
	"github.com/framedb/framedb/internal/test/testkit"
)

// A consumer keeps seeing the frame with its mark after the key is overwritten.
func TestConsumedFrameSurvivesOverwrite(t *testing.T) {
	t.Parallel()
	s := newCacheFixture(t, 64<<20)
	key, count := frame(1).Data("8x8"), frame(1).Count()
	write := func(letter byte, mark int64) {
		s.set(key, mib(letter, 1))
		s.set(count, []byte("1"))
		if err := s.redis.PExpireAt(t.Context(), count, time.UnixMilli(mark)).Err(); err != nil {
			t.Fatal(err)
		}
	}
	const first, second = 4_000_000_000_001, 4_000_000_000_002
	lend := func(reader uint64, mark int64) *framecache.Loan {
		return s.server.Lend(t.Context(), reader, "c1", []string{key}, []framecache.Mark{{Count: count, At: mark}})[0]
	}
	program := sharedmem.New(s.socket, func() string { return "" })
	defer program.Close()
	reader := s.hold(program)
	check := func(l *framecache.Loan, letter byte) {
		t.Helper()
		view, err := program.At(t.Context(), l.Location())
		if err != nil {
			t.Fatal(err)
		}
		defer view.Release()
		if !bytes.Equal(view.Data, mib(letter, 1)) || !bytes.Equal(l.Start(4), view.Data[:4]) {
			t.Errorf("the frame begins with %q, want %q", view.Data[:4], letter)
		}
	}

	awaitLoan := func(mark int64) (loan *framecache.Loan) {
		testkit.Until(t, "a loan", func() error {
			if loan = lend(reader, mark); loan == nil {
				return errors.New("there is none")
			}
			return nil
		})
		return loan
	}
	write('a', first)
	one := awaitLoan(first)
	write('b', second)
	two := awaitLoan(second)
	check(one, 'a')
	check(two, 'b')
	two.End()
	two.End()
	if lend(reader, first) != nil {
		t.Error("a frame that was overwritten is lent")
	}
	if lend(reader+1, second) != nil {
		t.Error("a frame is lent to nobody")
	}
	elsewhere := one.Location()
	elsewhere.Segment++
	if _, err := program.At(t.Context(), elsewhere); err == nil {
		t.Error("there is a view of a segment that is not there")
	}
	program.Close()
	testkit.Until(t, "the end of the loan", func() error {
		if lend(reader, second) != nil {
			return errors.New("the reader is still known")
		}
		return nil
	})
	one.End()
}
