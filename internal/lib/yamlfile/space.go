package yamlfile

import (
	"bytes"
	"cmp"
	"fmt"
	"regexp"
	"unicode/utf8"
)

// oddSpace matches a line up to a character that looks like a space or like nothing, where YAML needs a
// real space: in the indentation, and after a dash, a colon or a comma. Quoted text and comments are skipped.
var oddSpace = regexp.MustCompile(`^(?:[ -]*|(?:[^"'#]|"[^"]*"|'[^']*')*?[:,] *)([\x{a0}\x{2000}-\x{200b}\x{202f}\x{205f}\x{3000}])`)

// NameOddSpace adds the likely cause to an error about a YAML text, if that has a no-break space
// in place of a space. Text from web pages often does. The parser takes it for a letter, and
// blames another line. NameOddSpace returns nil for nil.
func NameOddSpace(text []byte, err error) error {
	if err == nil {
		return nil
	}

	number := 0
	for line := range bytes.Lines(text) {
		number++
		match := oddSpace.FindSubmatch(line)
		if match == nil {
			continue
		}

		space, _ := utf8.DecodeRune(match[1])
		names := map[rune]string{'\u00a0': "a no-break space", '\u202f': "a narrow no-break space", '\u200b': "a zero-width space"}
		return fmt.Errorf("line %d has %s (%U), which YAML takes for a letter: replace it with an ordinary space. It may be the cause of: %w",
			number, cmp.Or(names[space], "a typographic space"), space, err)
	}
	return err
}
