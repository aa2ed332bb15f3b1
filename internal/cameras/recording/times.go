package recording

import (
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/units"
)

// ParsePeriod reads the limits of a period as people type them. An empty one means no limit.
// [units.ParseTime] lists their forms.
//
// A time of day as the end may also lie ahead, so that 10:00 to 10:05 works at 10:03.
//
// Errors: ErrInvalidArgument with Field "from" or "to", also for a local time that occurs twice
// or never because the clocks change.
func ParsePeriod(from, to string, now time.Time) (p wire.Period, err error) {
	starts, err := units.Instants(from, now)
	if err == nil {
		p.From, err = units.TheOnly(from, starts)
	}
	if err != nil {
		return wire.Period{}, wire.InField("from", err)
	}
	ends, err := units.Instants(to, now)
	if err != nil {
		return wire.Period{}, wire.InField("to", err)
	}
	if from != "" && to != "" {
		after := func(all []time.Time) []time.Time {
			return slices.DeleteFunc(all, func(t time.Time) bool { return !t.After(p.From) })
		}
		given := ends[0]
		if ends = after(ends); len(ends) == 0 {
			ends = after(units.TimeOfDay(to, p.From.In(now.Location()).Add(12*time.Hour)))
		}
		if len(ends) == 0 {
			return wire.Period{}, wire.InField("to", wire.Errorf(wire.CodeInvalidArgument, "%s is not after the start, %s: give a later time",
				given.Format(time.RFC3339), p.From.Format(time.RFC3339)))
		}
	}
	if p.To, err = units.TheOnly(to, ends); err != nil {
		return wire.Period{}, wire.InField("to", err)
	}
	return p, nil
}
