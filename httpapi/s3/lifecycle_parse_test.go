package s3

import (
	"encoding/xml"
	"slices"
	"testing"
	"testing/quick"

	"github.com/framedb/framedb/client/wire"
)

func encodeLifecycle(t testing.TB, rules wire.ExpiryRules) []byte {
	data, err := xml.Marshal(struct {
		XMLName xml.Name `xml:"LifecycleConfiguration"`
		Rule    []lifecycleRule
	}{Rule: lifecycleOf(rules)})
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func TestParseLifecycleReadsWhatIsShown(t *testing.T) {
	folders := []string{wire.WholeBucket, "raw/", " a&b/<c>/", "é/%_/"}

	property := func(folder uint8, days uint16) bool {
		want := wire.ExpiryRules{{Folder: folders[int(folder)%len(folders)], AgeMS: (1 + int64(days)/2) * dayMS, ID: "a <name>"}}
		got, err := parseLifecycle(encodeLifecycle(t, want))
		return err == nil && slices.Equal(got, want)
	}
	if err := quick.Check(property, nil); err != nil {
		t.Error(err)
	}
}

func FuzzParseLifecycle(f *testing.F) {
	f.Add(encodeLifecycle(f, wire.ExpiryRules{{Folder: "raw/", AgeMS: dayMS}, {Folder: wire.WholeBucket, AgeMS: 9 * dayMS}}))
	f.Add([]byte("<LifecycleConfiguration><Rule><Filter><Tag/></Filter></Rule></LifecycleConfiguration>"))
	f.Add([]byte("<LifecycleConfiguration><Rule>"))

	f.Fuzz(func(t *testing.T, data []byte) {
		rules, err := parseLifecycle(data)
		if err == nil && (len(rules) == 0 || len(rulesInDays(rules)) != len(rules) || rules.Validate() != nil) {
			t.Errorf("got %v, want valid rules of a day or more", rules)
		}
	})
}
