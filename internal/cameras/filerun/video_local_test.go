//go:build linux

package filerun

import (
	"io"
	"os"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

func TestVideoInABucketOfThisNodeIsReadAsAFile(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	a := apitest.Start(t)
	a.Bucket("corpus", mysqltest.Start(t))
	s := &session{client: a.Client()}
	store, err := s.client.Objects(t.Context(), "corpus")
	must(err)

	file, err := os.Open(videotest.File(t, videotest.Spec{Name: "v.mov", Frames: 30, FPS: 10, Args: []string{"-c:v", "rawvideo", "-pix_fmt", "uyvy422"}}))
	must(err)
	defer file.Close()
	info, err := store.Put(t.Context(), "v.mov", file, objects.PutOptions{})
	must(err)
	in := s.newObjectInput(store, "corpus", info, "v.mov")

	period, err := (&Options{Period: video.Period{To: time.Second}}).openVideo(t.Context(), in)
	must(err)
	whole, err := new(Options).openVideo(t.Context(), in)
	must(err)
	defer whole.close()
	if whole.local == nil || period.local != nil {
		t.Fatalf("got the files %v and %v, want one only for the whole video", whole.local, period.local)
	}

	must(store.Delete(t.Context(), "v.mov", objects.Condition{}))
	decoder, err := whole.Decode(t.Context(), new(Options).Decoding)
	must(err)
	defer decoder.Close()

	for n := 0; ; n++ {
		frame, err := decoder.Next()
		if err != nil {
			if err != io.EOF || n != 30 || whole.finish(err) != nil {
				t.Errorf("got %d frames and %v, want all 30", n, err)
			}
			return
		}
		frame.Release()
	}
}
