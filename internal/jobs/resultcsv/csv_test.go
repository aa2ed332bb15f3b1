package resultcsv

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/forms"
)

func csvOf(t *testing.T, results ...Result) (string, error) {
	file, err := os.CreateTemp(t.TempDir(), "")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()

	table := New(file)
	for _, result := range results {
		if err := table.Add(result); err != nil {
			return "", err
		}
	}

	var out strings.Builder
	err = table.WriteCSV(&out)
	return out.String(), err
}

func TestCSVFollowsTheSharedCases(t *testing.T) {
	var cases []struct {
		Name    string
		Want    []string
		Results []struct {
			Bucket          wire.FrameDBID
			Key, Type, Text string
			Base64          []byte
		}
	}
	text, err := os.ReadFile("../../../client/testdata/csv.json")
	if err == nil {
		err = json.Unmarshal(text, &cases)
	}
	if err != nil {
		t.Fatal(err)
	}

	for _, c := range cases {
		var results []Result
		for _, r := range c.Results {
			results = append(results, Result{Bucket: r.Bucket, Key: r.Key, ContentType: r.Type, Body: strings.NewReader(r.Text + string(r.Base64))})
		}

		want := strings.Join(c.Want, "\r\n") + "\r\n"
		if got, err := csvOf(t, results...); err != nil || got != want {
			t.Errorf("%s: got\n%q and %v, want\n%q", c.Name, got, err, want)
		}
	}
}

func TestCSVNamesAResultThatCannotBeARow(t *testing.T) {
	wide := map[string]int{}
	for i := range maxColumns {
		wide[fmt.Sprint(i)] = i
	}
	wideText, _ := json.Marshal(wide)

	for _, c := range []struct{ form, data, want string }{
		{forms.Parquet, "PAR1", "Parquet"},
		{forms.JSON, "{", "not JSON"},
		{forms.Rows, "{}\n1,2\n", "not JSON"},
		{forms.NPY, "text", "not an .npy file"},
		{forms.JSON, string(wideText), "more than 16384 columns"},
		{"", strings.Repeat("x", maxValue+1), "more than 16"},
	} {
		_, err := csvOf(t, Result{Key: "a.jpg", ContentType: c.form, Body: strings.NewReader(c.data)})
		if !errors.Is(err, wire.ErrInvalidArgument) || !strings.Contains(err.Error(), c.want) || !strings.Contains(err.Error(), "a.jpg") {
			t.Errorf("%s: got %v, want the key and %q", c.form, err, c.want)
		}
	}
}

func TestCSVKeepsTheErrorOfARead(t *testing.T) {
	for _, form := range []string{forms.JSON, forms.Rows} {
		body := io.MultiReader(strings.NewReader(`{"cut`), iotest.ErrReader(wire.ErrCorrupt))
		if _, err := csvOf(t, Result{Key: "a", ContentType: form, Body: body}); !errors.Is(err, wire.ErrCorrupt) {
			t.Errorf("%s: got %v, want %v", form, err, wire.ErrCorrupt)
		}
	}
}

// FuzzCSV checks that any result gives an error, or rows of one length in which only numbers begin like a formula.
func FuzzCSV(f *testing.F) {
	f.Add("=key", []byte(`[{"+a": "@b", "key": -1}, {"c": ["\"", "\r\n"]}]`))
	f.Add("a;=b", []byte(`["-x", 1, null, [[]]]`))

	f.Fuzz(func(t *testing.T, key string, data []byte) {
		text, err := csvOf(t, Result{Key: "k" + key, ContentType: forms.JSON, Body: bytes.NewReader(data)})
		if err != nil {
			return
		}

		rows, err := csv.NewReader(strings.NewReader(strings.TrimPrefix(text, byteOrderMark))).ReadAll()
		if err != nil {
			t.Fatalf("%q: %v", text, err)
		}
		for _, cells := range rows {
			for _, cell := range cells {
				if strings.IndexAny(cell, "=+-@") == 0 && !plainNumber.MatchString(cell) {
					t.Errorf("got the formula %q", cell)
				}
			}
		}
	})
}
