package web

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

const adasToken = "the-token-of-ada-0123"

func tokensOfAda(t testing.TB) *Tokens {
	file := filepath.Join(t.TempDir(), "tokens")
	if err := os.WriteFile(file, []byte("ada.l reader "+adasToken), 0o600); err != nil {
		t.Fatal(err)
	}

	tokens, err := OpenTokens(Policy{File: file}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return tokens
}

func TestLoginNeedsItsKeyAndExpires(t *testing.T) {
	tokens, soon := tokensOfAda(t), time.Now().Add(time.Hour).Unix()

	for name, c := range map[string]struct {
		login string
		want  Role
	}{
		"of a token":             {signLogin("ada.l", adasToken, soon), Reader},
		"of the socket":          {signLogin("", tokens.loginKey, soon), Admin},
		"expired":                {signLogin("ada.l", adasToken, time.Now().Unix()), 0},
		"of another process":     {signLogin("", tokensOfAda(t).loginKey, soon), 0},
		"signed by a token":      {signLogin("", adasToken, soon), 0},
		"without a key":          {signLogin("", "", soon), 0},
		"of a token that's gone": {signLogin("bob", "", soon), 0},
	} {
		var got Role
		if g := tokens.find(c.login); g != nil {
			got = g.Role
		}
		if got != c.want {
			t.Errorf("%s: got the role %v, want %v", name, got, c.want)
		}
	}
}

func FuzzOnlyTheSignedLoginIsValid(f *testing.F) {
	tokens, valid := tokensOfAda(f), signLogin("ada.l", adasToken, 1<<40)
	for _, seed := range []string{valid, valid + ".", valid[:len(valid)-1], "login.", "login...", "login.99999999999999999999.=.", "login.+" + valid[6:]} {
		f.Add(seed)
	}

	f.Fuzz(func(t *testing.T, login string) {
		if got, want := tokens.find(login) != nil, login == valid || login == adasToken; got != want {
			t.Errorf("%q: got valid %v, want %v", login, got, want)
		}
	})
}
