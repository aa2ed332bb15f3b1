package cameras

import (
	"errors"
	"regexp"
	"strconv"
	"time"

	"github.com/framedb/framedb/internal/text/units"
)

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
