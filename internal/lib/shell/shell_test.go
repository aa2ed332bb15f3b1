package shell

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

func TestJoinGivesAShellTheSameWords(t *testing.T) {
	words := []string{"", "a b", "it's", "''", "$HOME", "*", "~", "#", "a\n", "café", "{a,b}"}
	for c := byte(1); c < 128; c++ {
		words = append(words, string(c), "a"+string(c)+"b")
	}

	out, err := exec.Command("sh", "-c", `printf '%s\0' `+Join(words...)).Output()
	if got := strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00"); err != nil || !slices.Equal(got, words) {
		t.Errorf("got %q and %v, want %q", got, err, words)
	}
}

func TestQuoteLeavesPlainWords(t *testing.T) {
	if word := "unix:///run/framedb/node-1_a.sock"; Quote(word) != word {
		t.Errorf("got %s, want %s", Quote(word), word)
	}
}
