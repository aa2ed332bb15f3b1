package units

import (
	"fmt"
	"testing"
	"testing/quick"
	"time"
)

func TestSizeHasOneValueInEachSpelling(t *testing.T) {
	for text, want := range map[string]string{
		"100GB": "100000000000 100G", "100G": "100000000000 100G", "1GiB": "1073741824 1Gi", "10Gi": "10737418240 10Gi",
		"1.5 GiB": "1610612736 1536Mi", "1.5GB": "1500000000 1500M", "2KB": "2000 2000", "7B": "7 7",
		"1.5Gi": "1610612736 1536Mi", "2.5G": "2500000000 2500M", "2K": "2000 2000",
	} {
		n, err := ParseSize(text)
		if got := fmt.Sprint(n, " ", Quantity(text)); got != want || err != nil {
			t.Errorf("%s: got %s, %v, want %s", text, got, err, want)
		}
	}

	for _, text := range []string{"", "B", "64mb", "500m", "1,5GB", "1iB", "1GGB", "-1GB", "9999PB", "NaNB"} {
		if n, err := ParseSize(text); err == nil || Quantity(text) != text {
			t.Errorf("%q: got %d and %q, want an error and the same text", text, n, Quantity(text))
		}
	}
}

func TestSizeSurvivesFormatting(t *testing.T) {
	survives := func(n uint32, shift uint8) bool {
		want := int64(n) << (shift % 30)
		got, err := ParseSize(FormatSize(want))
		return err == nil && got == want
	}
	if err := quick.Check(survives, nil); err != nil {
		t.Error(err)
	}
}

func TestDurationTakesDays(t *testing.T) {
	addsUp := func(days uint16, minutes uint16) bool {
		want := -time.Duration(days)*24*time.Hour - 12*time.Hour - time.Duration(minutes)*time.Minute
		got, err := ParseDuration(fmt.Sprintf("-%d.5d%dm", days, minutes))
		return err == nil && got == want
	}
	if err := quick.Check(addsUp, nil); err != nil {
		t.Error(err)
	}

	for _, text := range []string{"", "7", "d", ".d", "1d2", "1d-2h", "1d1d", "1,5d", "106752d", "106751d24h"} {
		if d, err := ParseDuration(text); err == nil {
			t.Errorf("%q: got %v, want an error", text, d)
		}
	}
}

func FuzzUnits(f *testing.F) {
	for _, text := range []string{"1.5GiB", "1e3kB", "7d12h", "-1d", "yesterday 10:00"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if want, err := ParseSize(text); err == nil && want < 1<<53 {
			if got, err := ParseSize(Quantity(text)); got != want || err != nil {
				t.Errorf("got %d, %v for %q, want %d", got, err, Quantity(text), want)
			}
		}
		if d, err := ParseDuration(text); err == nil && d != 0 && (d < 0) != (text[0] == '-') {
			t.Errorf("got %v, want the other sign", d)
		}
		ParseTime(text, time.Unix(1_800_000_000, 0))
	})
}
