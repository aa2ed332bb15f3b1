package redisacl

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/deploy/redisconf"
)

// appFiles maps the text of a file to its passwords; an invalid file has none.
var appFiles = map[string]string{
	"framedb-app s3cret":                         "s3cret",
	" framedb-app\tnew\r\nframedb-app old\r\n\n": "new old",
	"":                        "",
	"s3cret":                  "",
	"default s3cret":          "",
	"framedb-app s3cret more": "",
	`framedb-app "s3cret"`:    "",
	"framedb-app admin":       "",
}

func TestParseApp(t *testing.T) {
	for text, want := range appFiles {
		got, err := ParseApp(text, "admin")
		if strings.Join(got, " ") != want || (err != nil) != (want == "") || err != nil && strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%q: got %q, %v; want %q", text, got, err, want)
		}
	}
}

func FuzzParseApp(f *testing.F) {
	for text := range appFiles {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got, err := ParseApp(text, "admin")
		if (err == nil) != (len(got) > 0) {
			t.Fatalf("got %q, %v", got, err)
		}
		for _, password := range got {
			if password == "admin" || redisconf.CheckPassword(password) != nil {
				t.Errorf("accepted %q", password)
			}
		}
	})
}
