package peerauth

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

const ours, theirs = "the secret of our deployment", "the secret of a stranger"

func parse(t testing.TB, text string) Secret {
	t.Helper()
	secret, err := ParseSecret(text)
	if err != nil {
		t.Fatal(err)
	}
	return secret
}

// Agents of different versions must derive the same keys.
func TestSecretDerivesStableKeys(t *testing.T) {
	secret := parse(t, ours)
	if got, want := hex.EncodeToString(secret.GossipKey()), "9e703b303a6ad5646d2f6b1a7fcb5656229d64dfca176f4c4a1296957d3a9e40"; got != want {
		t.Errorf("got the gossip key %s, want %s", got, want)
	}
	if got, want := secret.RedisPassword(), "7064b324e90404428b17cbc5c715f47c"; got != want {
		t.Errorf("got the password %s, want %s", got, want)
	}
}

func TestSecretIsNotPrinted(t *testing.T) {
	secret := parse(t, ours)
	if got := fmt.Sprintf("%v %+v %#v", secret, secret, secret); strings.Contains(got, ours) {
		t.Errorf("got %s, want no secret", got)
	}
}

func TestParseSecretTakesTheFirstEntry(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		line := rapid.StringMatching(`[A-Za-z0-9+/=]{1,40}`).Draw(r, "line")
		before := rapid.StringMatching(`((#[a-z ]*)?\r?\n){0,3} ?`).Draw(r, "before")
		after := rapid.StringMatching(` ?(\r?\n[a-z]*){0,3}`).Draw(r, "after")

		secret, err := ParseSecret(before + line + after)
		if isLong := len(line) >= MinSecretSize; isLong != (err == nil) {
			r.Fatalf("got %v for %d bytes", err, len(line))
		}
		if err == nil && !bytes.Equal(secret.GossipKey(), parse(t, line).GossipKey()) {
			r.Fatal("got another key, want that of the line alone")
		}
	})
}

func FuzzParseSecret(f *testing.F) {
	for _, seed := range []string{"", "short", "# a comment that is long enough", GenerateSecret(), "\xff\x00\n" + ours} {
		f.Add(seed)
	}

	f.Fuzz(func(t *testing.T, text string) {
		secret, err := ParseSecret(text)
		if err == nil && (len(text) < MinSecretSize || len(secret.GossipKey()) != 32) {
			t.Errorf("got a secret from %q, want an error", text)
		}
	})
}
