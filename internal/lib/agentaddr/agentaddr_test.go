package agentaddr

import (
	"errors"
	"net/url"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestSplitFindsTheToken(t *testing.T) {
	for list, want := range map[string][2]string{
		"http://a:5000, b:5000":              {"http://a:5000,b:5000", ""},
		"unix:///run/user@1000/a:b@c.sock":   {"unix:///run/user@1000/a:b@c.sock", ""},
		"ada:secret@a:5000,b:5000":           {"a:5000,b:5000", "secret"},
		"https://:se/cr+et==@[::1]:5000/api": {"https://[::1]:5000/api", "se/cr+et=="},
		"http://ada:s%2Cc:r@t@a":             {"http://a", "s,c:r@t"},
		"http://ada:100%@a,x:100%@b":         {"http://a,b", "100%"},
	} {
		plain, token, err := Split(strings.Split(list, ","))
		if got := [2]string{strings.Join(plain, ","), token}; err != nil || got != want || Printable(list) != want[0] {
			t.Errorf("%s: got %q, %q and %v, want %q", list, got, Printable(list), err, want)
		}
	}
}

func TestSplitRefusesWithoutQuoting(t *testing.T) {
	for _, list := range []string{"http://secret@a", "secret:@a", "ada:secret%0A@a", "ada:secret@a,ada:secret2@b"} {
		_, _, err := Split(strings.Split(list, ","))
		if !errors.Is(err, wire.ErrInvalidArgument) || strings.Contains(err.Error()+Printable(list), "secret") {
			t.Errorf("%s: got %v and %q, want a refusal without the token", list, err, Printable(list))
		}
	}
}

func FuzzSplitReturnsTheEncodedTokenOrNothing(f *testing.F) {
	for _, token := range []string{"secret", "a/b+c==", "a@b:c,d", "%", "", "new\nline", "http://"} {
		f.Add(token)
	}

	f.Fuzz(func(t *testing.T, token string) {
		addr := "http://ada:" + url.PathEscape(token) + "@host:5000"
		if plain, got, err := Split([]string{addr}); err == nil && (got != token || plain[0] != "http://host:5000") {
			t.Errorf("got %q and %q, want %q", plain, got, token)
		}
		if got := Printable(addr); got != "http://host:5000" {
			t.Errorf("got %q, want the address alone", got)
		}
	})
}
