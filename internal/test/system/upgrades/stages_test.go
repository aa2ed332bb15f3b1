package upgrades

import (
	"context"
	"fmt"
	"strings"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/internal/test/testkit"
)

// forward lets a stage of the running version hand its next frame on, with the meta {"by": stage}.
func (s *site) forward(stage, source string) {
	s.T.Helper()
	meta := fmt.Sprintf(`echo '{"by": "%s"}'`, stage)
	ctx, cancel := context.WithTimeout(s.T.Context(), testkit.PollTimeout)
	defer cancel()

	if out, code := s.first.Execute(ctx, "consume", source, "--group", stage, "--forward", "--count", "1", "--exec", meta); code != 0 {
		s.T.Fatalf("%s: got exit code %d, want 0:\n%s", stage, code, out)
	}
}

// storeStages leaves one frame before a stage, and one behind it.
func storeStages(s *site) (read func()) {
	s.change("source map yard --node-tag kept --groups")
	s.change("group create detector yard --forward --keep-last 100")
	s.change("group create counter detector.* --keep-last 100")
	s.putFrames("yard", 1, 2)
	s.forward("detector", "yard")

	return func() {
		s.forward("detector", "yard")
		s.wantFrames(client.Consume{Sources: []string{"detector.*"}, Group: "counter"}, func(f *client.Frame) {
			if f.Origin != "yard" || !strings.Contains(string(f.Meta), `"detector"`) {
				s.T.Errorf("got the origin %q and the meta %s, want yard and that of the stage", f.Origin, f.Meta)
			}
		}, 1, 2)
	}
}

const forwardsData = `
import framedb
with framedb.consume("lobby", group="masker", forward=True) as frames:
    frames.take()[0].forward(data={"mask": b"stored"})
`

func storeNamedData(s *site) (read func()) {
	s.change("source map lobby --node-tag kept --groups")
	s.change("group create masker lobby --forward --keep-last 100")
	s.change("group create viewer masker.* --keep-last 100")
	s.putFrames("lobby", 1)
	s.python(s.tree, "-c", forwardsData)

	return func() {
		s.wantFrames(client.Consume{Sources: []string{"masker.*"}, Group: "viewer"}, func(f *client.Frame) {
			if got, err := f.Get(s.T.Context(), "mask"); err != nil || string(got.Bytes) != "stored" {
				s.T.Errorf("got the mask %q and %v, want the stored one", got.Bytes, err)
			}
		}, 1)
	}
}
