package placement

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

func TestHoldEndsOnlyWhenTheNodeKnowsThatTheCameraStays(t *testing.T) {
	for name, c := range map[string]struct {
		change  state.Command
		isStuck bool // its view does not advance
		want    bool
	}{
		"the move fails":         {want: true},
		"the mapping changes":    {change: state.UpdateMetadata{Source: "c1-0", NodeTag: "site"}, want: true},
		"the camera moves":       {change: state.ReassignSource{Source: "c1-0", NodeTag: "site", Cluster: "c2"}},
		"the node does not know": {change: state.ReassignSource{Source: "c1-0", NodeTag: "site", Cluster: "c2"}, isStuck: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, 0)
			s.addCameras("c1", 1)
			before := s.View()
			if c.change != nil {
				s.do(c.change)
			}

			synctest.Test(t, func(t *testing.T) {
				var view atomic.Pointer[state.View]
				view.Store(before)
				h := &Holds{Node: "n1", View: view.Load, CatchUp: func(context.Context) error {
					if c.isStuck {
						return errors.New("the disk is full")
					}
					return nil
				}}

				var runs atomic.Bool
				go h.Run(t.Context(), "c1-0", func(ctx context.Context) {
					runs.Store(true)
					<-ctx.Done()
					<-time.After(time.Second) // ffmpeg ends
					runs.Store(false)
				})
				synctest.Wait()

				err := h.stop(t.Context(), stopOrder{"c1-0", before.MappingsOf("c1-0")[0].ModifyIndex}, false)
				<-time.After(moveTimeout)
				if err != nil || runs.Load() {
					t.Fatalf("got %v and running %t, want a stopped camera", err, runs.Load())
				}

				if !c.isStuck {
					view.Store(s.View())
				}
				<-time.After(time.Minute)
				if got := runs.Load(); got != c.want {
					t.Errorf("got running %t, want %t", got, c.want)
				}
				t.Cleanup(func() { <-time.After(time.Minute) })
			})
		})
	}
}

func TestHoldIsNotConfirmedWhileTheCameraRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, ended := &Holds{}, make(chan struct{})
		running, end := context.WithCancel(t.Context())
		go h.Run(running, "camera", func(context.Context) { <-ended })
		synctest.Wait()

		ctx, cancel := context.WithTimeout(t.Context(), stopTimeout)
		defer cancel()
		if err := h.stop(ctx, stopOrder{"camera", 1}, false); err == nil {
			t.Error("got a confirmation, want an error")
		}

		end()
		close(ended)
	})
}

func TestTrialsArePacedAndEndWhenTheyAreNotWanted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var attempts, hanging atomic.Int64
		trials := NewTrials(func(ctx context.Context, source wire.SourceID) bool {
			if source == "hung" {
				hanging.Add(1)
				<-ctx.Done()
				hanging.Add(-1)
				return false
			}
			return attempts.Add(1) > 1
		})
		defer trials.Close()

		var sees []wire.SourceID
		for range 30 {
			sees = trials.follow([]wire.SourceID{"late", "hung", "late"}, time.Now())
			<-time.After(time.Second)
		}
		if !slices.Equal(sees, []wire.SourceID{"late"}) || attempts.Load() != 2 || hanging.Load() != 1 {
			t.Errorf("got %v after %d attempts, with %d open; want late after 2, with 1 open", sees, attempts.Load(), hanging.Load())
		}

		trials.follow(nil, time.Now().Add(missedRounds))
		synctest.Wait()
		if got := hanging.Load(); got != 0 {
			t.Errorf("got %d open trials, want none", got)
		}
	})
}
