package web

import (
	"fmt"
	"log/slog"
	"strings"

	"github.com/framedb/framedb/internal/lib/textfile"
)

// read returns the tokens of both files.
func (t *Tokens) read() (lines []tokenLine, err error) {
	seen := map[string]string{}
	if t.policy.File != "" {
		lines, err = readTokens(t.policy.File, false, seen)
	}
	if err != nil || t.policy.NarrowFile == "" {
		return lines, err
	}
	for word, place := range seen {
		seen[word] = place + " of " + t.policy.File
	}
	narrow, err := readTokens(t.policy.NarrowFile, true, seen)
	return append(lines, narrow...), err
}

// readTokens parses a file. seen says where each name and token was found. Errors never
// quote a line, because the token may be in any column of a malformed one.
func readTokens(file string, narrow bool, seen map[string]string) ([]tokenLine, error) {
	text, err := textfile.Read(file)
	if err != nil {
		return nil, err
	}
	var lines []tokenLine
	for i, row := range strings.Split(string(text), "\n") {
		words := strings.Fields(row)
		if len(words) == 0 || strings.HasPrefix(words[0], "#") {
			continue
		}
		var scope *Scope
		wrong := checkToken(words, narrow, seen)
		if wrong == "" && narrow {
			scope, wrong = parseScope(roleNames[words[1]], words[3:])
		}
		if wrong != "" {
			return nil, fmt.Errorf("%s: line %d: %s", file, i+1, wrong)
		}
		place := fmt.Sprint("line ", i+1)
		seen[words[0]], seen[words[2]] = place, place
		lines = append(lines, tokenLine{Caller{Name: words[0], Role: roleNames[words[1]], Scope: scope}, words[2]})
	}
	if len(lines) == 0 && !narrow {
		return nil, fmt.Errorf("%s: the file has no token: give one on each line, as NAME ROLE TOKEN", file)
	}
	return lines, nil
}

// checkToken returns what is wrong with a line and how to fix it, or "" if its first three
// words are valid.
func checkToken(words []string, narrow bool, seen map[string]string) string {
	const another = "give another one, for instance from: head -c 32 /dev/urandom | base64"
	switch {
	case narrow && len(words) < 3:
		return fmt.Sprintf("it has %d words: give NAME ROLE TOKEN sources=PATTERNS instances=PATTERNS", len(words))
	case !narrow && len(words) != 3:
		return fmt.Sprintf("it has %d words: give NAME ROLE TOKEN; patterns belong in narrow_tokens_file", len(words))
	case narrow && (roleNames[words[1]] == 0 || roleNames[words[1]] == Admin):
		return "the second word is not a role of a narrow token: give consumer, reader or writer"
	case !narrow && roleNames[words[1]] < Reader:
		return "the second word is not a role: give reader, writer or admin; a consumer belongs in narrow_tokens_file"
	case len(words[2]) < minToken:
		return fmt.Sprintf("the token is shorter than %d bytes: %s", minToken, another)
	case !isVisibleASCII(words[2]):
		return "the token is not visible ASCII: " + another
	case narrow && isScopeWord(words[2]):
		return "the token is missing: give it before the patterns"
	case seen[words[0]] != "":
		return fmt.Sprintf("the name is already used in %s: give another one", seen[words[0]])
	case seen[words[2]] != "":
		return fmt.Sprintf("the token is already used in %s: %s", seen[words[2]], another)
	}
	return ""
}

// warnOfMistakes logs what is probably a mistake. Such lines are not refused, because released
// versions accept them, and programs may send a token with its quotes.
func (t *Tokens) warnOfMistakes(lines []tokenLine) {
	for _, l := range lines {
		if isQuoted(l.token) {
			t.log.Warn("a token is in quotes, which are a part of it; remove them unless its programs send them too", "token", l.Name)
		}
		if l.Scope != nil {
			warnOfUnmatchable(t.log, l.Name, "sources=", l.Scope.sources, isSourceName)
			warnOfUnmatchable(t.log, l.Name, "instances=", l.Scope.instances, isInstanceName)
			warnOfUnmatchable(t.log, l.Name, "groups=", l.Scope.groups, isGroupName)
		}
	}
}

// warnOfUnmatchable names a pattern by its position, because it may be a misplaced token.
func warnOfUnmatchable(log *slog.Logger, token, list string, patterns []string, isName func(string) bool) {
	for i, pattern := range patterns {
		if !isName(exampleOf(pattern)) {
			log.Warn("a pattern of a narrow token matches no valid name, so it allows nothing; remove quotes and other characters that names cannot have",
				"token", token, "list", list, "position", i+1)
		}
	}
}

func isVisibleASCII(word string) bool {
	return !strings.ContainsFunc(word, func(r rune) bool { return r <= ' ' || r > '~' })
}

func isQuoted(word string) bool {
	return (word[0] == '"' || word[0] == '\'') && word[len(word)-1] == word[0]
}

func isScopeWord(word string) bool {
	name, _, _ := strings.Cut(word, "=")
	return name == "sources" || name == "instances" || name == "groups"
}
