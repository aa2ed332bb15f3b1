package activity

import (
	"context"
	"errors"
	"testing"
	"time"
)

func TestCacheTellsAFailoverFromLoad(t *testing.T) {
	var e entry
	for _, query := range []struct {
		name           string
		err            error
		took, validFor time.Duration
	}{
		{"quick", nil, time.Millisecond, minFresh},
		{"unanswered", context.DeadlineExceeded, Timeout, Timeout},
		{"answered by the new master", nil, 2 * time.Second, minFresh},
		{"slow again", nil, time.Second, 20 * time.Second},
		{"quick again", nil, time.Millisecond, minFresh},
	} {
		e.store(Sample{}, query.err, query.took)
		if e.validFor != query.validFor || !errors.Is(e.last.Err, query.err) {
			t.Errorf("%s: got %v for %v, want %v for %v", query.name, e.last.Err, e.validFor, query.err, query.validFor)
		}
	}
}
