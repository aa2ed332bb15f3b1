package testkit

import (
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// word matches the next word with its quotes. Punctuation ends it, unless the word goes on after that.
var word = regexp.MustCompile("^ ((?:'[^']*'|\\\\'|[^\\s'`().,:;]|[.,:][^\\s'`).])+)")

// prose has the words with which sentences go on after a command.
var prose = []string{"adds", "and", "brings", "or", "shows", "there"}

// RemedyArgs returns the arguments of the first command in text that begins with start, such as
// "framedb bucket link". A real shell splits them, and the program's name is left out.
// fill has pairs of a placeholder, such as ORIGIN, and its value.
func RemedyArgs(t testing.TB, text, start string, fill ...string) []string {
	t.Helper()
	at := strings.Index(text, start)
	if at < 0 {
		t.Fatalf("got\n%s\nwant a command that begins with %q", text, start)
	}

	command, _, _ := strings.Cut(start, " ")
	rest := text[at+len(command):]
	for m := word.FindStringSubmatch(rest); m != nil && !slices.Contains(prose, m[1]); m = word.FindStringSubmatch(rest) {
		command, rest = command+m[0], rest[len(m[0]):]
	}

	out, err := exec.Command("sh", "-c", `printf '%s\0' `+command).Output()
	if err != nil {
		t.Fatalf("a shell cannot read %s: %v", command, err)
	}

	args := strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00")[1:]
	for pair := range slices.Chunk(fill, 2) {
		i := slices.Index(args, pair[0])
		if i < 0 {
			t.Fatalf("got %s, want the placeholder %s in it", command, pair[0])
		}
		args[i] = pair[1]
	}
	return args
}
