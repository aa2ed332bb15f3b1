package redisinfo

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
)

const sample = "# Server\r\nconfig_file:/a:b/redis.conf\r\n\r\n# Memory\r\nused_memory_rss:9\r\nused_memory:7\r\n" +
	"# Keyspace\r\ndb0:keys=12,expires=0,avg_ttl=0\r\n"

func TestFieldMatchesTheWholeName(t *testing.T) {
	for name, want := range map[string]string{"used_memory": "7", "memory": "", "config_file": "/a:b/redis.conf", "": ""} {
		if got := Field(sample, name); got != want {
			t.Errorf("%q: got %q, want %q", name, got, want)
		}
	}
	if got := Int(sample, "config_file"); got != 0 {
		t.Errorf("got %d for a path, want 0", got)
	}
}

func TestHasKeysNeedsADatabase(t *testing.T) {
	for info, want := range map[string]bool{sample: true, "# Keyspace\r\n": false, "expired_keys:3\r\n": false} {
		if got := HasKeys(info); got != want {
			t.Errorf("%q: got %v, want %v", info, got, want)
		}
	}
}

// The alphabets are small, so that names begin and end with other names, and values look like fields.
func TestAllReturnsWhatWasWritten(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	word := func(alphabet string, length int) string {
		letters := make([]byte, length)
		for i := range letters {
			letters[i] = alphabet[random.IntN(len(alphabet))]
		}
		return string(letters)
	}

	for range 500 {
		want := map[string]string{}
		for range random.IntN(12) {
			want[word("ab_", 1+random.IntN(3))] = word("ab:=,# 1", random.IntN(6))
		}
		number := int64(random.Uint64())
		want["number"] = strconv.FormatInt(number, 10)

		var info string
		for name, value := range want {
			info += fmt.Sprintf("# %s\r\n%s:%s\r\n\r\n", word("ab:", 3), name, value)
		}

		if got := maps.Collect(All(info)); !maps.Equal(got, want) {
			t.Fatalf("%q: got %q, want %q", info, got, want)
		}
		for name, value := range want {
			if got := Field(info, name); got != value {
				t.Fatalf("%q: got %q for %s, want %q", info, got, name, value)
			}
		}
		if got := Int(info, "number"); got != number {
			t.Fatalf("%q: got %d, want %d", info, got, number)
		}
	}
}

func FuzzAll(f *testing.F) {
	for _, seed := range []string{sample, "", ":", "a:1", "a:1\nb:2\r\r\n", "# a:1\r\n", "a\r\n:\xff\x00"} {
		f.Add(seed)
	}

	f.Fuzz(func(t *testing.T, info string) {
		for name, value := range All(info) {
			line := name + ":" + value
			if !strings.Contains("\n"+info, "\n"+line) || strings.Contains(line, "\n") || strings.Contains(name, ":") {
				t.Fatalf("got the field %q with %q, want the parts of one line", name, value)
			}
		}
	})
}
