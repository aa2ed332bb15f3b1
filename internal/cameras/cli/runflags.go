package cli

import (
	"errors"
	"regexp"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/filerun"
	"github.com/framedb/framedb/internal/lib/units"
)

// runFlags are the flags of the commands that write videos as runs.
type runFlags struct {
	waitFor []string
	fps     float64
	sizes   []string
	pixels  string
}

func (fl *runFlags) add(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringSliceVar(&fl.waitFor, "wait-for", nil, "the groups that must get every frame (default for videos: permanent groups and named groups with consumers)")
	f.Float64Var(&fl.fps, "fps", 0, "keep at most this many frames of each second of video (default: all)")
	f.StringSliceVar(&fl.sizes, "sizes", nil, "the sizes of a video's frames, such as 1920x1080,640x360 (default: the mapping's, else the video's)")
	f.StringVar(&fl.pixels, "pixels", string(wire.PixelsJPEG), "the format of a video's frames: jpeg or bgr24")
}

func (fl *runFlags) check(cmd *cobra.Command) error {
	if err := wire.CheckDecoding(fl.fps, wire.Pixels(fl.pixels), fl.sizes); err != nil {
		return command.Usagef(cmd, "--%v", err)
	}
	if cmd.Flags().Changed("wait-for") && len(fl.waitFor) == 0 {
		return command.Usagef(cmd, "--wait-for: give the names of groups")
	}
	for _, g := range fl.groups() {
		if err := g.Validate(); err != nil {
			return command.Usagef(cmd, "--wait-for: %v", err)
		}
	}
	return nil
}

func (fl *runFlags) groups() (names []wire.GroupName) {
	for _, name := range fl.waitFor {
		names = append(names, wire.GroupName(name))
	}
	return names
}

// options returns the flags as the options of a run that writes to source.
func (fl *runFlags) options(source wire.SourceID) filerun.RunOptions {
	return filerun.RunOptions{Source: source, WaitFor: fl.groups(), FPS: fl.fps, Sizes: fl.sizes, Pixels: wire.Pixels(fl.pixels)}
}

// position is the value of a flag that names a position in a video.
type position time.Duration

var positionForm = regexp.MustCompile(`^(?:(\d{1,9})|(?:(\d{1,5}):([0-5]?\d)|(\d{1,7})):([0-5]?\d))(\.\d{1,20})?$`)

func (p *position) String() string {
	return strconv.FormatFloat(time.Duration(*p).Seconds(), 'f', -1, 64)
}

func (p *position) Type() string { return "position" }

func (p *position) Set(s string) error {
	if d, err := units.ParseDuration(s); err == nil && d > 0 && d < 1e9*time.Second { // as many seconds as positionForm allows
		*p = position(d)
		return nil
	}

	m := positionForm.FindStringSubmatch(s)
	if m == nil {
		return errors.New("give seconds or [h:]m:s, such as 90, 1:30 or 1:02:03.5")
	}
	d, err := time.ParseDuration("0" + m[2] + "h0" + m[3] + m[4] + "m0" + m[1] + m[5] + m[6] + "s")
	*p = position(d)
	return err
}
