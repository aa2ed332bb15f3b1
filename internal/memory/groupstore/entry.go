package groupstore

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/framedb/framedb/client/wire"
)

// Limits on the fields of an announcement. Writers refuse a frame that exceeds them, and
// ParseEntry applies them again, because older writers do not.
const (
	// endOfTime bounds the capture time, in seconds since 1970. It is in the year 5138, so a
	// time in milliseconds that is mistaken for seconds is refused.
	endOfTime    = 100_000_000_000
	maxFormat    = 64
	maxMetaDepth = 100 // JSON parsers recurse
	// maxName bounds a frame's name, and a size's name that CheckSizes never saw.
	maxName = 1024
)

// Check validates Time, Format, Meta and Frame. It returns ErrInvalidArgument or
// ErrTooLarge.
func (a *Announcement) Check() error {
	invalid := func(field, format string, args ...any) error {
		return wire.InField(field, wire.Errorf(wire.CodeInvalidArgument, format, args...))
	}
	switch {
	case !a.Time.IsZero() && (a.Time.Unix() < 0 || a.Time.Unix() >= endOfTime):
		return invalid("time", "%s is out of range: give a time from 1970 to 5137", a.Time.UTC().Format(time.DateTime))
	case len(a.Format) > maxFormat || strings.ContainsFunc(a.Format, func(c rune) bool { return c <= ' ' || c > '~' }):
		return invalid("format", "%.100q is not a valid format: give one of ffmpeg's names, such as bgr24", a.Format)
	case len(a.Meta) > metaLimit(a.Meta):
		return wire.InField("meta", wire.Errorf(wire.CodeTooLarge, "%d bytes exceed the limit of %d", len(a.Meta), metaLimit(a.Meta)))
	case len(a.Meta) > 0 && !json.Valid(a.Meta):
		return invalid("meta", "not valid JSON")
	case !utf8.Valid(a.Meta):
		return invalid("meta", "not valid UTF-8")
	case depth(a.Meta) > maxMetaDepth:
		return invalid("meta", "nested too deeply: give at most %d levels", maxMetaDepth)
	case !isName(a.Frame.Prefix):
		return invalid("frame", "%.100q has spaces or control characters, or is too long: give <source>?<number>?<number>", a.Frame.Prefix)
	}
	return nil
}

// depth returns how deeply the arrays and objects of valid JSON are nested.
func depth(text []byte) (deepest int) {
	for i, level, quoted := 0, 0, false; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == '[' || c == '{':
			level++
			deepest = max(deepest, level)
		case c == ']' || c == '}':
			level--
		}
	}
	return deepest
}

// isName reports whether s is safe as a word of an entry, in JSON and in the environment.
func isName(s string) bool {
	return len(s) <= maxName && utf8.ValidString(s) && !strings.ContainsFunc(s, func(c rune) bool { return c == ' ' || unicode.IsControl(c) })
}

// isOddSize reports whether an entry cannot hold a size's name.
func isOddSize(s string) bool {
	return s == "" || s[0] == '?' || strings.Contains(s, ",") || !isName(s)
}

// AnnounceArgs returns the arguments of group_announce for one frame.
func AnnounceArgs(a Announcement) []string {
	at := "0" // none
	if !a.Time.IsZero() {
		if at = strconv.FormatInt(a.Time.UnixMilli(), 10); at == "0" {
			at = "00"
		}
	}
	sizes := strings.Join(slices.DeleteFunc(slices.Clone(a.Sizes), isOddSize), ",")
	switch {
	case sizes == "" && len(a.Sizes) > 0:
		sizes = "-" // no key has this size, so the groups count the frame
	case a.Guessed:
		sizes = "?" + sizes
	}
	return []string{a.Frame.String(), at, sizes, a.Format + " " + string(a.Meta)}
}

// ParseEntry parses a group's record of a frame. group.lua describes the format. It refuses
// an entry whose fields fail [Announcement.Check], but replaces invalid UTF-8 in Meta, as
// encoding/json does.
func ParseEntry(entry string) (Delivery, error) {
	f := strings.SplitN(entry, " ", 8)
	if len(f) != 8 {
		return Delivery{}, unreadable(entry)
	}
	deliveries, err1 := strconv.Atoi(f[1])
	dropped, err2 := strconv.ParseInt(f[2], 10, 64)
	at, err3 := strconv.ParseInt(f[3], 10, 64)
	frame, ok := wire.ParseFrame(f[4])
	a := Announcement{Frame: frame, Time: time.UnixMilli(at), Format: f[6]}
	if f[7] != "" {
		a.Meta = json.RawMessage(f[7])
	}
	if !utf8.Valid(a.Meta) {
		a.Meta = json.RawMessage(strings.ToValidUTF8(f[7], "\uFFFD"))
	}
	if err1 != nil || err2 != nil || err3 != nil || at < 0 || !ok || a.Check() != nil {
		return Delivery{}, unreadable(entry)
	}
	_, localID, _ := strings.Cut(f[5], ",?@")
	unused := len(f[1]) - len(strconv.Itoa(deliveries))
	return Delivery{
		Mark: Mark(f[0]), Frame: frame, Time: a.Time, Sizes: slices.DeleteFunc(strings.Split(f[5], ","), isOddSize), Format: a.Format, Meta: a.Meta,
		Dropped: dropped, Deliveries: deliveries, Failures: max(0, deliveries-1-unused), named: parseNamed(f[5]), localID: localID,
	}, nil
}

func unreadable(entry string) error {
	return wire.Errorf(wire.CodeInternal, "cannot read the entry %.100q of a group", entry)
}

// markOf returns the mark of an entry, whatever its writer gave.
func markOf(entry string) Mark {
	mark, _, _ := strings.Cut(entry, " ")
	return Mark(mark)
}

// sourceOf returns the source of an entry, even of one that ParseEntry refuses.
func sourceOf(entry string) wire.SourceID {
	fields := strings.SplitN(entry, " ", 6)
	if len(fields) < 5 {
		return ""
	}

	source, _, _ := strings.Cut(fields[4], "?")
	return wire.SourceID(source)
}

// announcedAt returns when an entry was announced, or zero if there is no entry.
func announcedAt(entry string) time.Time {
	if at := markOf(entry).Announced(); at.UnixMicro() > 0 {
		return at
	}
	return time.Time{}
}
