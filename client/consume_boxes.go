package client

import (
	"bytes"
	"cmp"
	"encoding/json"
	"image"
	"maps"
	"math"
	"regexp"
	"strconv"

	"github.com/framedb/framedb/client/wire"
)

// Box is an entry of a meta's list "boxes". A slice of them can be forwarded as that list.
type Box struct {
	Rect  image.Rectangle
	Label string
	Score float64
	// Other has the entry's other keys, such as "track", with numbers as json.Number. It also has a
	// label that is not a text.
	Other map[string]any
}

// MarshalJSON encodes the box as {"box": [x1, y1, x2, y2], "label": …, "score": …} with its other keys.
func (b Box) MarshalJSON() ([]byte, error) {
	fields := map[string]any{}
	maps.Copy(fields, b.Other)

	fields["box"] = []int{b.Rect.Min.X, b.Rect.Min.Y, b.Rect.Max.X, b.Rect.Max.Y}
	if b.Label != "" {
		fields["label"] = b.Label
	}
	if b.Score != 0 {
		fields["score"] = b.Score
	}
	return json.Marshal(fields)
}

// Boxes returns the boxes of the meta in whole pixels of the size that this consumer reads, cut off at
// the picture's edges. It leaves out entries that are not boxes.
//
// Python and the page follow the same rule. testdata/boxes.json has its cases.
func (f *Frame) Boxes() []Box {
	var meta map[string]any
	decoder := json.NewDecoder(bytes.NewReader(f.Meta))
	decoder.UseNumber()
	_ = decoder.Decode(&meta) // a meta that is not an object has no boxes

	own := image.Pt(f.Width, f.Height)
	_, size, _ := wire.ParseDataKey(f.Key)
	given, _ := meta["boxes_size"].(string)
	given = cmp.Or(given, f.Largest)
	from := parseSize(given)
	if given == size || from == (image.Point{}) {
		from = own
	}

	unpadded, _ := meta["unpadded_size"].(string)
	fromX, fromY := axesOf(from, parseSize(unpadded))
	toX, toY := axesOf(own, parseSize(unpadded))

	entries, _ := meta["boxes"].([]any)
	boxes := make([]Box, 0, len(entries))
	for _, entry := range entries {
		if box, c, ok := parseBox(entry); ok {
			box.Rect = image.Rect(toX.place(c[0], fromX), toY.place(c[1], fromY), toX.place(c[2], fromX), toY.place(c[3], fromY))
			boxes = append(boxes, box)
		}
	}
	return boxes
}

// parseBox returns an entry without its Rect, and its corners.
func parseBox(entry any) (box Box, corners [4]float64, ok bool) {
	fields, isObject := entry.(map[string]any)
	if !isObject {
		fields = map[string]any{"box": entry}
	}

	list, _ := fields["box"].([]any)
	if named, isNamed := fields["box"].(map[string]any); isNamed { // as Hugging Face's pipelines give it
		list = []any{named["xmin"], named["ymin"], named["xmax"], named["ymax"]}
	}
	if len(list) != len(corners) {
		return box, corners, false
	}
	for i, value := range list {
		corners[i], ok = floatOf(value)
		if !ok || math.Abs(corners[i]) > maxCorner {
			return box, corners, false
		}
	}
	delete(fields, "box")

	box.Other = fields
	if label, _ := fields["label"].(string); label != "" {
		box.Label = label
		delete(fields, "label")
	}
	if score, isNumber := floatOf(fields["score"]); isNumber && score != 0 {
		box.Score = score
		delete(fields, "score")
	}
	return box, corners, true
}

func floatOf(value any) (float64, bool) {
	number, _ := value.(json.Number)
	result, err := number.Float64()
	return result, err == nil
}

// maxCorner bounds a coordinate, so that it fits into an int.
const maxCorner = 1e9

var sizePattern = regexp.MustCompile(`^([1-9][0-9]{0,5})x([1-9][0-9]{0,5})$`)

// parseSize returns the sides of "<W>x<H>", or zeros.
func parseSize(size string) (sides image.Point) {
	if match := sizePattern.FindStringSubmatch(size); match != nil {
		sides.X, _ = strconv.Atoi(match[1])
		sides.Y, _ = strconv.Atoi(match[2])
	}
	return sides
}

// axis is one side of a size. The camera's picture fills the middle of it.
type axis struct{ length, filled float64 }

// axesOf returns the sides of a size. Without an unpadded size, the picture is stretched over them.
func axesOf(size, unpadded image.Point) (x, y axis) {
	width, height := float64(size.X), float64(size.Y)
	if unpadded == (image.Point{}) {
		return axis{width, width}, axis{height, height}
	}

	aspect := float64(unpadded.X) / float64(unpadded.Y)
	x = axis{width, min(max(math.Round(height*aspect), 1), width)}
	y = axis{height, min(max(math.Round(width/aspect), 1), height)}
	return x, y
}

func (a axis) margin() float64 { return math.Floor((a.length - a.filled) / 2) }

// place returns the pixel for a coordinate on another axis. Data that is not a picture keeps the coordinate.
func (a axis) place(value float64, from axis) int {
	if a.length > 0 {
		value = (value-from.margin())*a.filled/from.filled + a.margin()
		value = min(max(value, 0), a.length)
	}
	return int(math.Floor(value + 0.5))
}
