package wire

import (
	"regexp"
	"strings"
)

// Limits of the named data that stages add to a frame.
const (
	// MaxDataNames bounds the names of one frame, and of one Forward.
	MaxDataNames = 64
	// MaxDataBytes bounds the sum of the lengths in one Forward.
	MaxDataBytes = 64 << 20
)

const maxDataName = 64

var sizeForm = regexp.MustCompile(`^[0-9]+x[0-9]+$`)

// NamedData is a result that travels with a forwarded frame.
type NamedData struct {
	// Name has 1 to 64 letters, digits, ".", "-" and single "_", and begins with a letter or digit. It
	// is not of the form <W>x<H>, nor a size of the frame.
	Name string `json:"name"`
	// Format is "npy" for an array in NumPy's file format, and empty for plain bytes.
	Format string `json:"format,omitempty"`
	Length int64  `json:"length"`
	// Remove takes the name from the frame, if it has it. Length must be 0.
	Remove bool `json:"remove,omitempty"`
	// Bytes follow the line that describes them.
	Bytes []byte `json:"-"`
}

// GetData asks for the named data of a frame that the consumer holds.
type GetData struct {
	ID   string `json:"id"`
	Name string `json:"name"`
}

// Validate checks the names, formats and lengths of the data.
//
// Errors: ErrInvalidArgument, ErrTooLarge.
func (f *Forward) Validate() error {
	if len(f.Data) > MaxDataNames {
		return InField("data", Errorf(CodeTooLarge, "%d names exceed the limit of %d: put several results into one array", len(f.Data), MaxDataNames))
	}

	room, seen := int64(MaxDataBytes), map[string]bool{}
	for _, d := range f.Data {
		if err := d.check(); err != nil {
			return InField("data", err)
		}
		if seen[d.Name] {
			return InField("data", Errorf(CodeInvalidArgument, "%q comes twice: give each name once", d.Name))
		}
		if d.Length > room {
			return InField("data", Errorf(CodeTooLarge, "with the %d bytes of %q, it exceeds the limit of %d MiB: store larger results as objects", d.Length, d.Name, MaxDataBytes>>20))
		}

		seen[d.Name] = true
		room -= d.Length
	}
	return nil
}

func (d *NamedData) check() error {
	switch {
	case !isDataName(d.Name):
		return Errorf(CodeInvalidArgument, `%.100q is not a name: give up to %d ASCII letters, digits, ".", "-" and single "_" that begin with a letter or digit`, d.Name, maxDataName)
	case sizeForm.MatchString(d.Name):
		return Errorf(CodeInvalidArgument, "%q has the form of a size: give another name, such as mask", d.Name)
	case d.Format != "" && d.Format != "npy":
		return Errorf(CodeInvalidArgument, `%q has the unknown format %.40q: give "npy" or none`, d.Name, d.Format)
	case d.Length < 0 || (d.Remove && d.Length > 0):
		return Errorf(CodeInvalidArgument, "%q has the length %d: give its number of bytes, or 0 with remove", d.Name, d.Length)
	}
	return nil
}

func isDataName(name string) bool {
	if name == "" || len(name) > maxDataName || strings.Contains(name, "__") {
		return false
	}
	return consistsOf(name[:1], isAlphanumeric, "") && consistsOf(name, isAlphanumeric, ".-_")
}
