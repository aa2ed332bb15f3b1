package jobexec

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// maxScript is the size of the largest file that counts as a script.
const maxScript = 1 << 20

// Fingerprint returns a text that changes with the command's arguments. A script counts by its lines, and
// neither by its path nor by its comments.
func (c *Command) Fingerprint() string {
	words := slices.Clone(c.args)
	words[0] = filepath.Base(words[0])

	for i, path := range slices.Concat([]string{c.path}, c.args[1:]) {
		if lines, isScript := scriptLines(path); isScript {
			words[i] = lines
		}
	}
	return fmt.Sprintf("%q", words)
}

func scriptLines(path string) (lines string, isScript bool) {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() || info.Size() > maxScript {
		return "", false
	}

	data, err := os.ReadFile(path)
	text, extensions := string(data), []string{".py", ".sh", ".js", ".mjs", ".rb", ".pl", ".R", ".awk", ".jq"}
	if err != nil || (!strings.HasPrefix(text, "#!") && !slices.Contains(extensions, filepath.Ext(path))) {
		return "", false
	}

	var code strings.Builder
	for line := range strings.Lines(text) {
		if start := strings.TrimSpace(line); start != "" && !strings.HasPrefix(start, "#") && !strings.HasPrefix(start, "//") {
			code.WriteString(line)
		}
	}
	return code.String(), true
}
