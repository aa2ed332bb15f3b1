package upgrades

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/picturetest"
)

// putFrames writes frames whose bytes are their numbers.
func (s *site) putFrames(source string, numbers ...int) {
	s.T.Helper()
	for _, n := range numbers {
		s.run(fmt.Sprintf("frame put %s %s --frame %d --size 8x8", source, s.file(fmt.Append(nil, n)), n))
	}
}

// wantFrames takes the next frames of a group, which must have these numbers and follow no gap.
// It passes each to finish, unless that is nil.
func (s *site) wantFrames(in client.Consume, finish func(*client.Frame), numbers ...int) {
	s.T.Helper()
	ctx, cancel := context.WithTimeout(s.T.Context(), testkit.PollTimeout)
	defer cancel()

	consumer, err := s.first.Client().Consume(ctx, in)
	s.must(err)
	defer consumer.Close()

	for _, n := range numbers {
		taken, err := consumer.Take(ctx, 1)
		s.must(err)

		f := taken[0]
		if string(f.Data) != fmt.Sprint(n) || f.Dropped > 0 || f.Restarted {
			s.T.Fatalf("%s: got %q with %+v, want frame %d and no gap", in.Group, f.Data, f.ConsumedFrame, n)
		}
		if finish != nil {
			finish(f)
		}
	}
}

func storeFrames(s *site) (read func()) {
	s.change("source map plain --node-tag rebooted --ref-count 2 --sizes 8x8")
	s.putFrames("plain", 7)

	return func() {
		const get, decrement = "frame get plain plain?0?0__7__8x8", "frame decr plain ref__plain?0?0__7"
		for range 2 {
			s.run(get, "7")
			s.run(decrement)
		}
		s.first.AwaitOutput(get, 3)
	}
}

func storeNamedGroup(s *site) (read func()) {
	s.change("source map door --node-tag kept --groups")
	s.putFrames("door", 1)
	s.run("consume door --group named --keep-last 100 --last 1 --count 1", "1")
	s.putFrames("door", 2, 3)

	return func() {
		s.putFrames("door", 4)
		s.wantFrames(client.Consume{Sources: []string{"door"}, Group: "named", KeepLast: 100}, nil, 2, 3, 4)
	}
}

func storePermanentGroup(s *site) (read func()) {
	s.change("source map hall --node-tag kept --groups")
	s.change("group create permanent hall* --keep-last 100")
	s.putFrames("hall", 1, 2)

	return func() {
		s.wantFrames(client.Consume{Sources: []string{"hall"}, Group: "permanent"}, nil, 1, 2)

		// Only the record of the group knows its pattern.
		s.change("source map hallway --node-tag kept --groups")
		s.putFrames("hallway", 3)
		s.wantFrames(client.Consume{Sources: []string{"hallway"}, Group: "permanent"}, nil, 3)
	}
}

func storeProgress(s *site) (read func()) {
	s.change("source map files --node-tag kept --groups")
	s.change("group create reader files --keep-last 100")

	folder := s.T.TempDir()
	ingest := fmt.Sprintf("ingest --source files --wait-for reader --resume %s %s", filepath.Join(s.T.TempDir(), "progress.json"), folder)

	// deliver runs the command beside a consumer, and returns what that has got.
	deliver := func(words ...string) (got string) {
		ctx, cancel := context.WithTimeout(s.T.Context(), testkit.PollTimeout)
		var reader sync.WaitGroup
		reader.Go(func() { got, _ = s.first.Execute(ctx, "consume", "files", "--group", "reader") })

		err := s.first.TryFramedb(ctx, ingest, 0, words...)
		cancel()
		reader.Wait()
		s.must(err)
		return got
	}

	// send adds a picture, which must be the only new frame.
	send := func(name string, width int) {
		picture := picturetest.JPEG(width, 8)
		s.must(os.WriteFile(filepath.Join(folder, name), picture, 0o600))

		if got := deliver(); !strings.Contains(got, string(picture)) || strings.Count(got, "\xff\xd8\xff") != 1 {
			s.T.Fatalf("got %q, want only the picture %s", got, name)
		}
	}
	send("a.jpg", 8)

	return func() {
		// The file of data format 4 must be resumed with its original inputs first.
		deliver("all files are finished")
		send("b.jpg", 16)
	}
}

// storeSpool leaves frames in the spool of the second agent, whose servers it freezes for that.
func storeSpool(s *site) (read func()) {
	s.change("source map inbox --node-tag rebooted")
	for _, pid := range s.second.RedisPIDs() {
		s.must(syscall.Kill(pid, syscall.SIGSTOP))
	}

	want := []string{"first", "second", "third"}
	for _, data := range want {
		_, _, err := s.second.Request(http.MethodPost, "/v1/ingest/inbox?ack=durable&size=8x8", nil, strings.NewReader(data))
		s.must(err)
	}
	s.awaitSpool(len(want))

	return func() {
		s.awaitSpool(0)

		var got []string
		listing, _ := s.first.Execute(s.T.Context(), "frame", "ls", "inbox")
		for _, key := range strings.Fields(listing) {
			if strings.HasPrefix(key, "inbox?") {
				data, err := s.first.Client().ReadFrame(s.T.Context(), "inbox", "", key+"__8x8")
				s.must(err)
				got = append(got, string(data))
			}
		}

		slices.Sort(got)
		if !slices.Equal(got, want) {
			s.T.Errorf("got the frames %q from\n%s\nwant %q", got, listing, want)
		}
	}
}

func (s *site) awaitSpool(frames int) {
	s.T.Helper()
	testkit.Eventually(s.T, func() error {
		var status wire.IngestStatus
		err := s.second.Ask(http.MethodGet, "/v1/ingest", "", &status)
		if err == nil && status.SpoolFrames != uint64(frames) {
			err = fmt.Errorf("got %+v, want %d frames in the spool", status, frames)
		}
		return err
	})
}
