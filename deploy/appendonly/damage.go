package appendonly

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// damageLines is how many lines of a log can belong to the report of a damage. A later start
// logs at least as many, so an earlier report does not count.
const damageLines = 4

// LogBytes is how much of a log's end LoggedDamage needs.
const LogBytes = 16 << 10

var (
	// loadFailure matches what Redis 7, Redis 8 and Valkey log when they cannot load their files.
	loadFailure = regexp.MustCompile(`reading the append only file|AOF loading aborted|Internal error in RDB reading|` +
		`FATAL AOF MANIFEST FILE ERROR|Unable to obtain the AOF file|Fatal error loading the DB`)
	// damagedCommands matches the only damage that check-aof repairs, with the file's name.
	damagedCommands = regexp.MustCompile(`Bad file format reading the append only file \S*?(appendonly\.aof\.\d+\.incr\.aof)`)
	// ownAdvice matches Redis' own remedy, which does not run as it is printed.
	ownAdvice = regexp.MustCompile(`[:.]\s+make a backup of your AOF file.*`)
	// checkerLine matches the output of the check that Redis runs on a damaged snapshot before it exits.
	checkerLine = regexp.MustCompile(`^(\[|--- RDB ERROR)`)
	// logPrefix matches the start of a line of Redis' log, such as "1234:M 25 Nov 2026 10:30:08.123 # ".
	logPrefix = regexp.MustCompile(`^\d+:[A-Z] \d+ \w+ \d+ [\d:.]+ . `)
)

// Files says how an operator reaches the files of a Redis, on a server or in a pod.
type Files struct {
	// Dir is the directory of Redis, as a command sees it.
	Dir string
	// Log is the path of the log, or the command that prints it.
	Log string
	// HasBackup is false for a Redis that loads only dump.rdb.
	HasBackup bool
	// Command returns the line for a shell that runs a program beside the files.
	Command func(words ...string) string
	// Aside returns an unused name for a damaged file or folder.
	Aside func(path string) string
}

// LoggedDamage returns the cause and the remedy if a log ends with a failure to load the files, or else "".
func (f Files) LoggedDamage(log string) string {
	line := failureToLoad(log)
	if line == "" {
		return ""
	}

	cause := fmt.Sprintf("%q (%s)", ownAdvice.ReplaceAllString(line, ""), f.Log)
	if !f.HasBackup {
		return fmt.Sprintf("its snapshot is damaged: %s; replace that file, or give it up with `%s`", cause, f.moveAway("dump.rdb"))
	}

	file := damagedCommands.FindStringSubmatch(line)
	if file == nil {
		return fmt.Sprintf("its backup is damaged: %s; %s", cause, f.ReplaceBackup())
	}

	// Valkey's program refuses the manifest, but each program takes the file itself.
	program := "redis-check-aof"
	if strings.Contains(line, "valkey-check-aof") {
		program = "valkey-check-aof"
	}
	return fmt.Sprintf("its backup is damaged: %s; if another member has an intact backup, `%s` gives up this member's copy; "+
		"otherwise copy that folder, and run `%s`, which drops the writes after the damage",
		cause, f.moveAway(folder), f.Command(program, "--fix", filepath.Join(f.Dir, folder, file[1])))
}

// ReplaceBackup returns the remedy for a backup that no program repairs.
func (f Files) ReplaceBackup() string {
	return fmt.Sprintf("restore its folder %s from a copy, or give it up with `%s`: "+
		"the cluster then takes the newest backup of another member, or starts empty", folder, f.moveAway(folder))
}

func (f Files) moveAway(name string) string {
	path := filepath.Join(f.Dir, name)
	return f.Command("mv", path, f.Aside(path))
}

// failureToLoad returns the line at the end of a log that blames the files, or "".
func failureToLoad(log string) string {
	var lines []string
	for line := range strings.Lines(log) {
		line = strings.TrimSpace(logPrefix.ReplaceAllString(line, ""))
		if line != "" && !checkerLine.MatchString(line) {
			lines = append(lines, line)
		}
	}

	for _, line := range slices.Backward(lines[max(0, len(lines)-damageLines):]) {
		if loadFailure.MatchString(line) {
			return line
		}
	}
	return ""
}
