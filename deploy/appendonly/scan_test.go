package appendonly

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

const heading = "#!lua name=lib\n"

func encodeCommand(words ...string) string {
	text := fmt.Sprintf("*%d\r\n", len(words))
	for _, word := range words {
		text += fmt.Sprintf("$%d\r\n%s\r\n", len(word), word)
	}
	return text
}

func scanText(text string) (Content, error) {
	s := scanner{heading: heading}
	err := s.scan(strings.NewReader(text))
	return s.Content, err
}

func TestScanIgnoresACommandThatIsCutShort(t *testing.T) {
	whole := "#TS:1\r\n" + encodeCommand("SELECT", "0") + encodeCommand("function", "load", heading+"1")
	for _, next := range []string{encodeCommand("FUNCTION", "LOAD", heading+"2"), encodeCommand("SET", "k", "v")} {
		for cut := range len(next) {
			if got, err := scanText(whole + next[:cut]); err != nil || got != (Content{Code: heading + "1"}) {
				t.Errorf("after %q: got %+v, %v, want the first library alone", next[:cut], got, err)
			}
		}
	}
}

func TestUnpackRefusesARepetitionFromBeforeTheStart(t *testing.T) {
	const literalA, repeatThree = "\x00a", "\x20" // the next byte is the distance minus 1

	if got, err := unpack([]byte(literalA + repeatThree + "\x00")); err != nil || string(got) != "aaaa" {
		t.Errorf("distance 1: got %q, %v, want aaaa", got, err)
	}
	if got, err := unpack([]byte(literalA + repeatThree + "\x01")); !errors.Is(err, errFormat) {
		t.Errorf("distance 2: got %q, %v, want errFormat", got, err)
	}
}

func TestScanReadsTheCommandsAfterAnEmptySnapshot(t *testing.T) {
	const empty = "REDIS0010\xffchecksum"
	for text, want := range map[string]bool{empty: false, empty + encodeCommand("SET", "k", "v"): true} {
		if got, err := scanText(text); err != nil || got.HasKeys != want {
			t.Errorf("%q: got %+v, %v, want keys: %v", text, got, err, want)
		}
	}
}

func FuzzScan(f *testing.F) {
	f.Add(encodeCommand("FUNCTION", "LOAD", heading+"2"))
	f.Add("REDIS0010\xfa\x01a\xc0\x01\xf5\xc3\x05\x0b\x00a\xe0\x01\x00\xff")
	f.Add("VALKEY080\xf5\x80\xff\xff\xff\xff")
	f.Add("*2\r\n$999999999999\r\n\x00\x00")

	f.Fuzz(func(t *testing.T, text string) {
		if _, err := scanText(text); err != nil && !errors.Is(err, errFormat) {
			t.Errorf("got %v, want at most errFormat", err)
		}

		// A value is never taken for a command.
		got, err := scanText(encodeCommand("FUNCTION", "LOAD", heading) + encodeCommand("SET", "k", text))
		if want := (Content{HasKeys: true, Code: heading}); err != nil || got != want {
			t.Errorf("got %+v, %v, want %+v", got, err, want)
		}
	})
}

func TestScanReadsASnapshotsStringWithALengthOfFourBytes(t *testing.T) {
	const size = 1 << 14
	property := "\xfa\x01a\x80\x00\x00\x40\x00" + strings.Repeat("x", size)
	library := "\xf5" + string(rune(len(heading))) + heading

	if got, err := scanText("REDIS0010" + property + library); err != nil || got != (Content{Code: heading}) {
		t.Errorf("got %+v, %v, want the library after the long string", got, err)
	}
}

func TestScanDoesNotUnpackALibraryAboveItsLimit(t *testing.T) {
	// The heading is followed by four repetitions of 264 bytes each.
	packed := string(rune(len(heading)-1)) + heading + strings.Repeat("\xe0\xff\x00", 4)
	fullSize := len(heading) + 4*264
	sizes := []byte{byte(len(packed)), length14 | byte(fullSize>>8), byte(fullSize)}

	if got, err := scanText("REDIS0010\xf5\xc3" + string(sizes) + packed); err != nil || got.Code != "" {
		t.Errorf("got %d bytes of code, %v, want none", len(got.Code), err)
	}
}
