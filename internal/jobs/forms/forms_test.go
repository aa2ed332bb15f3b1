package forms

import (
	"archive/zip"
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"testing"
	"testing/quick"
)

func npy(descr, shape string, data []byte) []byte {
	header := fmt.Sprintf("{'descr': '%s', 'fortran_order': False, 'shape': (%s), }\n", descr, shape)
	file := binary.LittleEndian.AppendUint16([]byte(npyStart+"\x01\x00"), uint16(len(header)))
	return append(append(file, header...), data...)
}

func npz(method uint16, namesAndData ...string) []byte {
	var file bytes.Buffer
	archive := zip.NewWriter(&file)
	for i := 0; i < len(namesAndData); i += 2 {
		entry, _ := archive.CreateHeader(&zip.FileHeader{Name: namesAndData[i], Method: method})
		entry.Write([]byte(namesAndData[i+1]))
	}
	archive.Close()
	return file.Bytes()
}

func TestNPYKeepsEachNumber(t *testing.T) {
	isKept := func(bits uint64) bool {
		data := binary.BigEndian.AppendUint64(nil, bits)
		var whole int64
		var float float64

		text, _ := FromNPY(npy(">i8", "", data))
		json.Unmarshal(text, &whole)
		text, _ = FromNPY(npy(">f8", "", data))
		json.Unmarshal(text, &float)

		want := math.Float64frombits(bits)
		return whole == int64(bits) && (float == want || math.IsNaN(want))
	}
	if err := quick.Check(isKept, nil); err != nil {
		t.Error(err)
	}
}

func TestNPYRefusesWhatItsDataDoesNotFill(t *testing.T) {
	for _, file := range [][]byte{
		npy("<f4", "3,", make([]byte, 8)),
		npy("<f4", "1000000000, 0", nil),
		npy("<U0", "1000000000,", nil),
		npy("|u1", "4294967296, 4294967296", nil),
		npy("<c8", "1,", make([]byte, 8)),
		npy("|u1", "1,", []byte{1})[:20],
	} {
		if got, err := FromNPY(file); err == nil {
			t.Errorf("%q: got %.40s, want an error", file, got)
		}
	}
}

func TestNPZUnpacksNoMoreBytesThanItHas(t *testing.T) {
	file := npz(zip.Deflate, npzIndex, `{"value": {"label": "car"}`+strings.Repeat(" ", 1<<20)+`}`)
	if got, err := FromNPZ(file, nil); err == nil {
		t.Errorf("got %s from an archive of %d bytes that unpacks to 1 MiB, want an error", got, len(file))
	}
}

func TestNPZReadsOnlyTheWantedArrays(t *testing.T) {
	array := string(npy("|u1", "2,", []byte{1, 2}))
	got, err := FromNPZ(npz(zip.Store, "mask.npy", array, "labels.npy", array), func(field string) bool { return field == "labels" })
	if want := `{"mask":null,"labels":[1,2]}`; err != nil || string(got) != want {
		t.Errorf("got %s and %v, want %s", got, err, want)
	}
}

// If each of its quotes could begin a string, the time would grow with the square of the length.
func TestWithoutNaNTakesACutOffStringAsOne(t *testing.T) {
	const text = `{"note": "\"NaN\"NaN`
	if got := string(WithoutNaN([]byte(text))); got != text {
		t.Errorf("got %s, want %s", got, text)
	}
}

// FuzzNPZ checks that any index and any array give valid JSON or an error.
func FuzzNPZ(f *testing.F) {
	f.Add(`{"value": [{"a": null}], "arrays": {"a.npy": [0, "a"]}}`, npy("<f2", "1, 2", []byte{0, 60, 0, 124}))
	f.Add(`{"value": {"a": 1}, "arrays": {"a.npy": ["a", 7]}}`, npy("<U1", "1,", []byte{'"', 0, 0, 0}))
	f.Add(`{"value": null, "bytes": {"a.npy": []}}`, npy("|b1", "3, 0", nil))

	f.Fuzz(func(t *testing.T, index string, array []byte) {
		if got, err := FromNPZ(npz(zip.Store, "a.npy", string(array), npzIndex, index), nil); err == nil && !json.Valid(got) {
			t.Errorf("got %q, want JSON", got)
		}
	})
}
