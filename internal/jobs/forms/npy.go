package forms

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const (
	npyStart      = "\x93NUMPY"
	maxDimensions = 64      // as in numpy
	maxEmptyLists = 1 << 12 // of an array without elements, such as one with the shape (3, 0)
)

// npyHeader matches what numpy writes for truth values, numbers and texts.
var npyHeader = regexp.MustCompile(
	`^\{'descr': '([<>|])(b1|[iu][1248]|f[248]|U[0-9]{1,7})', 'fortran_order': (True|False), 'shape': \(([0-9, ]*)\)`)

var errNotNPY = errors.New("it is not an .npy file")

// array is the content of an .npy file.
type array struct {
	kind    byte // numpy's letter
	size    int  // of an element, in bytes
	order   binary.ByteOrder
	shape   []int
	strides []int // in bytes
	data    []byte
}

// FromNPY returns an array of truth values, numbers or texts as JSON lists. NaN and Infinity become null.
func FromNPY(file []byte) (json.RawMessage, error) {
	a, err := parseNPY(file)
	if err != nil {
		return nil, err
	}
	return a.appendAxis(nil, 0, 0), nil
}

func parseNPY(file []byte) (*array, error) {
	header, data, err := splitNPY(file)
	if err != nil {
		return nil, err
	}

	match := npyHeader.FindStringSubmatch(header)
	if match == nil {
		return nil, fmt.Errorf("its array has a type that JSON lacks: %.60q", header)
	}

	a := &array{kind: match[2][0], order: binary.LittleEndian, data: data}
	if match[1] == ">" {
		a.order = binary.BigEndian
	}
	a.size, _ = strconv.Atoi(match[2][1:])
	if a.kind == 'U' {
		a.size *= 4
	}

	if err := a.setShape(match[4], match[3] == "True"); err != nil {
		return nil, err
	}
	return a, nil
}

func splitNPY(file []byte) (header string, data []byte, err error) {
	if len(file) < 12 || !bytes.HasPrefix(file, []byte(npyStart)) {
		return "", nil, errNotNPY
	}

	length, rest := uint64(binary.LittleEndian.Uint16(file[8:])), file[10:]
	if version := file[len(npyStart)]; version > 1 {
		length, rest = uint64(binary.LittleEndian.Uint32(file[8:])), file[12:]
	}
	if length > uint64(len(rest)) {
		return "", nil, errNotNPY
	}
	return string(rest[:length]), rest[length:], nil
}

// setShape refuses a shape that the data does not fill, so the JSON is at most a multiple of the file's size.
func (a *array) setShape(text string, isFortran bool) error {
	errShape := fmt.Errorf("its array has the shape (%.60s), and %d bytes", text, len(a.data))
	limit, places := max(len(a.data), maxEmptyLists), 1
	for field := range strings.FieldsSeq(strings.ReplaceAll(text, ",", " ")) {
		length, err := strconv.Atoi(field)
		if err != nil || len(a.shape) == maxDimensions || (places > 0 && length > limit/places) {
			return errShape
		}

		a.shape = append(a.shape, length)
		places *= length
	}
	if places*a.size != len(a.data) {
		return errShape
	}

	axes := slices.Backward(a.shape)
	if isFortran {
		axes = slices.All(a.shape)
	}

	a.strides = make([]int, len(a.shape))
	stride := a.size
	for axis, length := range axes {
		a.strides[axis] = stride
		stride *= length
	}
	return nil
}

func (a *array) appendAxis(out []byte, axis, offset int) []byte {
	if axis == len(a.shape) {
		return a.appendElement(out, a.data[offset:offset+a.size])
	}

	out = append(out, '[')
	for i := range a.shape[axis] {
		if i > 0 {
			out = append(out, ',')
		}
		out = a.appendAxis(out, axis+1, offset+i*a.strides[axis])
	}
	return append(out, ']')
}

func (a *array) appendElement(out, element []byte) []byte {
	switch a.kind {
	case 'b':
		return strconv.AppendBool(out, element[0] != 0)
	case 'u':
		return strconv.AppendUint(out, a.bits(element), 10)
	case 'i':
		unused := 64 - 8*a.size
		return strconv.AppendInt(out, int64(a.bits(element)<<unused)>>unused, 10)
	case 'f':
		return appendFloat(out, floatOf(a.bits(element), a.size))
	}

	var text []rune
	for character := range slices.Chunk(element, 4) {
		text = append(text, rune(a.order.Uint32(character)))
	}
	return append(out, Quote(strings.TrimRight(string(text), "\x00"))...)
}

func (a *array) bits(element []byte) uint64 {
	switch len(element) {
	case 1:
		return uint64(element[0])
	case 2:
		return uint64(a.order.Uint16(element))
	case 4:
		return uint64(a.order.Uint32(element))
	}
	return a.order.Uint64(element)
}

func floatOf(bits uint64, size int) float64 {
	switch size {
	case 4:
		return float64(math.Float32frombits(uint32(bits)))
	case 8:
		return math.Float64frombits(bits)
	}

	// Half precision has a sign, 5 bits of exponent and 10 of fraction.
	sign, exponent, fraction := 1-2*float64(bits>>15), int(bits>>10&31), float64(bits&1023)
	switch exponent {
	case 0:
		return sign * math.Ldexp(fraction, -24)
	case 31:
		return math.NaN()
	}
	return sign * math.Ldexp(1024+fraction, exponent-25)
}

// appendFloat writes the digits that Python does, so that both give the same CSV.
func appendFloat(out []byte, value float64) []byte {
	size := math.Abs(value)
	switch {
	case math.IsNaN(value) || math.IsInf(value, 0):
		return append(out, "null"...)
	case size >= 1e16 || (size < 1e-4 && size != 0):
		return strconv.AppendFloat(out, value, 'e', -1, 64)
	case value == math.Trunc(value):
		return strconv.AppendFloat(out, value, 'f', 1, 64)
	}
	return strconv.AppendFloat(out, value, 'f', -1, 64)
}
