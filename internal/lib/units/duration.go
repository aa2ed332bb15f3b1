package units

import (
	"errors"
	"math"
	"regexp"
	"strconv"
	"time"
)

var errDuration = errors.New("give a number with ms, s, m, h or d, such as 90s, 1h30m or 7d")

// withDays splits a duration into its sign, its days and the rest.
var withDays = regexp.MustCompile(`^([-+]?)([0-9.]+)d([0-9.].*[a-z])?$`)

// ParseDuration is [time.ParseDuration] with the further unit d, which is 24 hours and comes first: 7d,
// 1.5d, -1d12h. Its error says what to give instead.
func ParseDuration(text string) (time.Duration, error) {
	if d, err := time.ParseDuration(text); err == nil {
		return d, nil
	}

	parts := withDays.FindStringSubmatch(text)
	if parts == nil {
		return 0, errDuration
	}

	hourPerDay, daysErr := time.ParseDuration(parts[2] + "h")
	rest, restErr := time.ParseDuration("0s" + parts[3])
	if daysErr != nil || restErr != nil || hourPerDay > (math.MaxInt64-rest)/24 {
		return 0, errDuration
	}

	d := 24*hourPerDay + rest
	if parts[1] == "-" {
		d = -d
	}
	return d, nil
}

// ParseDurationOrSeconds also takes whole seconds without a unit, as is usual in HTTP.
func ParseDurationOrSeconds(text string) (time.Duration, error) {
	if seconds, err := strconv.ParseUint(text, 10, 31); err == nil {
		return time.Duration(seconds) * time.Second, nil
	}
	return ParseDuration(text)
}
