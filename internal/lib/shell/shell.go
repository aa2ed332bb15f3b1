// Package shell writes the commands that messages advise, so that a POSIX shell runs them as printed.
package shell

import (
	"regexp"
	"strings"
)

// plain matches a word that means only itself to a shell. The page's format.js has the same rule.
var plain = regexp.MustCompile(`^[\w.:@/%+=,-]+$`)

// Quote returns text as one word of a command. The validated names of package wire need no quotes,
// but paths, keys and patterns do.
func Quote(text string) string {
	if plain.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

// Join returns the command that consists of the words.
func Join(words ...string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = Quote(word)
	}
	return strings.Join(quoted, " ")
}
