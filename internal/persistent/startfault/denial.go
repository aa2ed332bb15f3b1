package startfault

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/framedb/framedb/internal/lib/shell"
)

// ErrConfined is in the chain of an error from [Denied] if the permissions of the files are not the cause.
var ErrConfined = errors.New("MariaDB may not use files that the agent may use")

var (
	// denial matches MariaDB's spellings of EACCES. For its configuration file, it names no cause.
	denial = regexp.MustCompile(`(?i)permission denied|(errcode:|errno:?|error:|error number|OS error) ?13\b|could not open required defaults file`)
	// patternCharacter matches what has a meaning in the path of an AppArmor rule.
	patternCharacter = regexp.MustCompile(`[][*?{}^@"\\]`)
)

// DenialIn returns the first error in the output of one run of MariaDB that says that it may not use a file, or "".
func DenialIn(output string) string {
	for line := range strings.Lines(output) {
		isHarmless := strings.Contains(line, "[Warning]") || strings.Contains(line, "[Note]")
		if !isHarmless && denial.MatchString(line) {
			return errorPrefix.ReplaceAllString(strings.TrimSpace(line), "")
		}
	}
	return ""
}

// Denied returns the error, with its cure, for a denial of the server whose files are in dir.
// The server needs its files below root, and its socket below socketDir.
func Denied(text, dir, root, socketDir string) error {
	if cure := OwnerCure(dir); cure != "" {
		return WithCure(fmt.Errorf("MariaDB may not use its files: %s", text), cure)
	}
	if path := firstClosed(dir); path != "" {
		cure := fmt.Sprintf("%s is closed to its owner. Nothing is lost. Run %s and wait a minute", path, shell.Join("chmod", "-R", "u+rwX", dir))
		return WithCure(fmt.Errorf("MariaDB may not use its files: %s", text), cure)
	}

	cure := fmt.Sprintf("The usual cause is the AppArmor profile of the package mariadb-server. Nothing is lost. "+
		"As root, add the lines `%s` and `%s` to /etc/apparmor.d/local/mariadbd, run apparmor_parser -r /etc/apparmor.d/mariadbd and wait a minute",
		ruleFor(root), ruleFor(socketDir))
	return WithCure(fmt.Errorf("%w: %s", ErrConfined, text), cure)
}

// ruleFor returns the AppArmor rule that allows everything below a directory. AppArmor sees no symlinks.
func ruleFor(dir string) string {
	if resolved, err := filepath.EvalSymlinks(dir); err == nil {
		dir = resolved
	}

	escaped := patternCharacter.ReplaceAllString(strings.TrimSuffix(dir, "/"), `\$0`)
	return `"` + escaped + `/**" rwk,`
}
