package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"runtime"
	"strings"
	"text/tabwriter"
)

// row is one measurement in the result table.
type row struct {
	Name   string  `json:"name"`
	Value  float64 `json:"value"`
	Unit   string  `json:"unit"`
	Goal   string  `json:"goal,omitempty"` // the goal and whether it was met
	Detail string  `json:"detail,omitempty"`
}

// measured returns the value with its unit.
func (r row) measured() string {
	decimals := 2
	if r.Value >= 100 {
		decimals = 0
	}
	return fmt.Sprintf("%.*f %s", decimals, r.Value, r.Unit)
}

// goal is a lower or an upper bound. The zero value means no goal.
type goal struct{ lower, upper float64 }

// verdict returns the goal and the verdict on a value whose confidence interval begins at low.
func (g goal) verdict(value, low float64) string {
	bound, met := fmt.Sprint("≥ ", g.lower), value >= g.lower
	if g.upper > 0 {
		bound, met = fmt.Sprint("≤ ", g.upper), value <= g.upper
	}
	switch {
	case g == goal{}:
		return ""
	case met:
		return bound + ": met"
	case g.upper > 0 && low <= g.upper:
		return bound + ": within noise"
	}
	return bound + ": MISSED"
}

// report adds a figure that has no confidence interval.
func (b *bench) report(name string, value float64, unit string, g goal, detail ...any) {
	b.add(row{name, value, unit, g.verdict(value, value), fmt.Sprint(detail...)})
}

// add also prints the row at once, so a run that is killed leaves what it has measured.
func (b *bench) add(r row) {
	b.rows = append(b.rows, r)
	fmt.Fprintf(os.Stderr, "bench: %s = %s  %s\n", r.Name, r.measured(), r.Detail)
}

func (b *bench) print(out io.Writer, machine string) error {
	if b.json {
		return json.NewEncoder(out).Encode(map[string]any{"machine": machine, "rows": b.rows})
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "WHAT\tMEASURED\tGOAL\tDETAIL")
	for _, r := range b.rows {
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", r.Name, r.measured(), r.Goal, r.Detail)
	}
	fmt.Fprintln(w, machine)
	return w.Flush()
}

func describeMachine() string {
	firstWord := func(path string) string {
		text, _ := os.ReadFile(path)
		return strings.Fields(string(text) + " unknown")[0]
	}
	return fmt.Sprintf("%d cores, %s/%s, %s, TCP congestion control %s, load %s at the start.", runtime.NumCPU(), runtime.GOOS, runtime.GOARCH,
		runtime.Version(), firstWord("/proc/sys/net/ipv4/tcp_congestion_control"), firstWord("/proc/loadavg"))
}

func sizeName(n int) string {
	if n >= 1<<20 {
		return fmt.Sprint(n>>20, " MiB")
	}
	return fmt.Sprint(n>>10, " KiB")
}
