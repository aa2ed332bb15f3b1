package wire_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

// Programs compare these structs with ==.
var _, _ = wire.ExternalStorage{} == wire.ExternalStorage{}, wire.StorageStatus{} == wire.StorageStatus{}

func validateFallbacks(fallbacks string) (*wire.ExternalStorage, error) {
	spec := wire.StorageSpec{NodeTag: "node-1", External: &wire.ExternalStorage{Address: "a:4000", Fallbacks: fallbacks}}
	spec.ApplyDefaults()
	return spec.External, spec.Validate()
}

func manyAddresses(n int) string {
	var all []string
	for i := range n {
		all = append(all, fmt.Sprintf("db%d:4000", i))
	}
	return strings.Join(all, ",")
}

func TestExternalFallbacksAreValidated(t *testing.T) {
	for fallbacks, want := range map[string]string{
		"":                                 "",
		"b:4000":                           "",
		"b:4000,[::1]:3306":                "",
		manyAddresses(15):                  "",
		manyAddresses(16):                  "there are 17 addresses",
		"b":                                `"b" is not host:port`,
		"b:4000,":                          `"" is not host:port`,
		"b:4000, c:4000":                   "without spaces",
		"b\x1b:4000":                       "is not host:port",
		"b:4000,a:4000":                    `"a:4000" is given twice`,
		strings.Repeat("b", 300) + ":4000": "305 bytes",
	} {
		_, err := validateFallbacks(fallbacks)
		switch {
		case want == "" && err != nil:
			t.Errorf("%.40q: got %v, want no error", fallbacks, err)
		case want != "" && (err == nil || wire.AsError(err).Field != "external.fallbacks" || !strings.Contains(err.Error(), want)):
			t.Errorf("%.40q: got %v, want %q in the field external.fallbacks", fallbacks, err, want)
		}
	}
}

// A valid list loses nothing when it is split, and has each address once.
func FuzzExternalFallbacks(f *testing.F) {
	for _, seed := range []string{"b:4000", "b:4000,[::1]:3306", ",", "a:4000", manyAddresses(16)} {
		f.Add(seed)
	}

	f.Fuzz(func(t *testing.T, fallbacks string) {
		external, err := validateFallbacks(fallbacks)
		if err != nil {
			return
		}

		all := external.Addresses()
		if got := strings.Join(all[1:], ","); got != fallbacks {
			t.Errorf("got the fallbacks %q, want %q", got, fallbacks)
		}
		distinct := slices.Compact(slices.Sorted(slices.Values(all)))
		if len(distinct) != len(all) || len(all) > wire.MaxExternalAddresses || distinct[0] == "" {
			t.Errorf("got the addresses %q, want an error", all)
		}
	})
}
