package tikv

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestSpaceCountsOneCopy(t *testing.T) {
	const g = 1 << 30
	empty, half, full := store{10 * g, 10 * g}, store{10 * g, 5 * g}, store{10 * g, 1 * g}
	small := settings{reserve: g, copies: 3}
	for _, c := range []struct {
		name   string
		stores []store
		set    settings
		want   Space
	}{
		{"the default instance", []store{half}, small, Space{8 * g, 5 * g}},
		{"three copies", []store{half, half, half}, small, Space{8 * g, 5 * g}},
		{"twice as many servers as copies", slices.Repeat([]store{half}, 6), small, Space{16 * g, 10 * g}},
		{"one copy", []store{half, half, half}, settings{g, 1}, Space{24 * g, 15 * g}},
		{"a full minority", []store{empty, full, half}, small, Space{8 * g, 5 * g}},
		{"a full majority", []store{full, empty, full}, small, Space{8 * g, 9 * g}},
		{"two copies need both", []store{empty, full}, small, Space{8 * g, 9 * g}},
		{"servers that have not reported", []store{{}, {}, {}, {}, {}, half}, small, Space{16 * g, 10 * g}},
		{"the reserve is at least a twentieth", []store{{1000 * g, 1000 * g}}, small, Space{945 * g, 0}},
		{"no reserve", []store{{1000 * g, 1000 * g}}, settings{0, 3}, Space{995 * g, 0}},
		{"a reserve above the capacity", []store{empty}, settings{20 * g, 3}, Space{}},
	} {
		if got, err := spaceOf(c.stores, c.set); got != c.want || err != nil {
			t.Errorf("%s: %+v, %v; want %+v", c.name, got, err, c.want)
		}
	}
	if got, err := spaceOf([]store{{}}, small); err == nil {
		t.Errorf("without a report: %+v", got)
	}
}

// The manual gives this figure: recordings are trimmed above 90 % of it.
func TestSpaceForObjectsLeavesAQuarter(t *testing.T) {
	if got := (Space{Usable: 8 << 30, Used: 1 << 30}).ForObjects(); got != 6<<30 {
		t.Errorf("%d bytes", got)
	}
}

func TestParseSizeReadsWhatPDPrints(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n, power := rapid.Float64Range(1, 1023).Draw(t, "n"), rapid.IntRange(1, 4).Draw(t, "power")
		text, want := fmt.Sprintf("%.4g%ciB", n, " KMGT"[power]), math.Ldexp(n, 10*power)
		if got, err := parseSize(text); err != nil || math.Abs(float64(got)-want) > want/500 {
			t.Fatalf("%s: %d, %v", text, got, err)
		}
	})
	for text, want := range map[string]int64{"0B": 0, "1000": 1000, "16EiB": maxSize, "": -1, "GiB": -1, "-1B": -1, "1GB": -1} {
		if got, err := parseSize(text); (err != nil) != (want < 0) || got != max(want, 0) {
			t.Errorf("%q: %d, %v", text, got, err)
		}
	}
}

func FuzzParseSize(f *testing.F) {
	f.Add("9.766GiB")
	f.Add("1.2.3B")
	f.Fuzz(func(t *testing.T, text string) {
		if n, _ := parseSize(text); n < 0 || n > maxSize {
			t.Errorf("%q: %d", text, n)
		}
	})
}

func TestSetStatementKeepsValuesAsText(t *testing.T) {
	for value, want := range map[string]string{
		"5": "5", "0.7": "0.7", "true": "'true'", `"30m"`: "'30m'", `["zone","host"]`: "'zone,host'", `"\\'; DO 1"`: `'\\''; DO 1'`,
	} {
		if got := setStatement("a.b`", value); got != "SET CONFIG pd `a.b``` = "+want {
			t.Errorf("%s: %s", value, got)
		}
	}
}

func TestStoredByPDLeavesTheFilesSettings(t *testing.T) {
	got := StoredByPD(map[string]string{"log.level": `"warn"`, "lease": "5", "replication.max-replicas": "5"})
	if !maps.Equal(got, map[string]string{"replication.max-replicas": "5"}) {
		t.Error(got)
	}
}
