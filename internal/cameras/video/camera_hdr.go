package video

import (
	"bufio"
	"context"
	"io"
	"os"
	"strings"
	"sync"

	"github.com/framedb/framedb/client/wire"
)

// otherTransfer ends a connection whose video turns out to be HDR, or to be so no longer. It is
// the value for plan.transfer.
type otherTransfer string

func (otherTransfer) Error() string { return "the video has another transfer function" }

// watchTransfer returns a pipe for ffmpeg's report, which the caller must close. It stops the
// connection if the report names another transfer function than the expected one. That happens
// before the first frame, and so within warmUp.
func (c *Camera) watchTransfer(watching *sync.WaitGroup, stop context.CancelCauseFunc) (*os.File, error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	expected := c.transfer
	watching.Go(func() {
		defer r.Close() // ffmpeg ignores that
		if transfer, found := readTransfer(r); found && transfer != expected {
			stop(otherTransfer(transfer))
		}
	})
	return w, nil
}

// giveUpToneMapping prefers pale frames to none, and says so in the failure.
func (c *Camera) giveUpToneMapping(f *Failure) {
	if f.Cause == wire.CauseTooSlow && c.transfer != "" {
		c.transfer, c.tooSlowForHDR = "", true
		f.Detail = "its HDR video is no longer tone-mapped, so the colors are pale: give smaller sizes or a lower rate"
	}
}

// readTransfer reads ffmpeg's report up to the first video track of its input. It returns the
// track's transfer function if that is one of HDR, and reports whether there is a track.
func readTransfer(report io.Reader) (transfer string, found bool) {
	for lines := bufio.NewScanner(report); lines.Scan(); {
		if videoLine.MatchString(strings.TrimPrefix(lines.Text(), "[info]")) {
			return transferWord.FindString(lines.Text()), true
		}
	}
	return "", false
}
