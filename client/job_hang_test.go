package client

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
	"unicode"

	"github.com/framedb/framedb/client/objects"
)

func callOf(ctx context.Context, keys ...objects.Key) *jobCall {
	call := &jobCall{ctx: ctx}
	for _, key := range keys {
		call.items = append(call.items, &JobItem{stored: key})
	}
	return call
}

func TestJobHangsSpareAWorkerBeforeATimeoutIsHeard(t *testing.T) {
	// Each letter is an attempt for an object. A capital one has heard of its timeout.
	for attempts, want := range map[string]string{
		"ababab": "abab", "abbaba": "abba", "aaaabb": "aaab", "aabab": "aaba", "abcda": "abcda", "ABcda": "ABcda", "ABCad": "ABCd",
	} {
		hangs, got := &jobHangs{workers: 5, calls: map[*jobCall]bool{}}, ""
		for _, letter := range attempts {
			call := callOf(t.Context(), objects.Key(unicode.ToLower(letter)))
			if hangs.admit(call) {
				got += string(letter)
			}
			if unicode.IsUpper(letter) {
				hangs.noteTimeout(call)
			}
		}

		if got != want {
			t.Errorf("%s: got the calls %s, want %s", attempts, got, want)
		}
	}
}

func TestJobCallOfAnEndedWorkerKeepsItsTimeout(t *testing.T) {
	// A batch of two has two minutes.
	for takes, want := range map[time.Duration]error{2*time.Minute + time.Second: nil, 3 * time.Minute: context.Canceled} {
		synctest.Test(t, func(t *testing.T) {
			working, stop := context.WithCancel(t.Context())
			defer stop()

			returned := make(chan struct{})
			run := &jobRun{opts: JobOptions{Timeout: time.Minute}, hangs: &jobHangs{workers: 1, calls: map[*jobCall]bool{}}}
			run.size = &batchSize{size: 1, limit: 1}
			run.f = func(context.Context, []*JobItem) ([]JobResult, error) {
				defer close(returned)
				stop()
				<-time.After(takes)
				return make([]JobResult, 2), nil
			}

			jc := &jobConn{run: run, working: working}
			if _, err := jc.callOrAbandon(callOf(working, "a", "b"), nil); !errors.Is(err, want) {
				t.Errorf("got %v for a call of %v, want %v", err, takes, want)
			}
			<-returned
		})
	}
}
