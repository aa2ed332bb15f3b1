package personal

import (
	"regexp"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

const program = "framedb"

var (
	// advised matches quoted text, which is a user's own, or the start of a command that asks an agent.
	advised = regexp.MustCompile(`"(?:[^"\\\n]|\\.)*"| '[^'\n]*'|(?:^|[\s(` + "`" + `])` + program + ` (?:apply|backup|bucket|camera|` +
		`cluster|consume|doctor|events|export|frame|group|ingest|ingestion|job|lease|node|object|raft|recording|source|status|storage)\b`)
	// needsNoAddr matches the arguments of a command that takes a path, and so chooses the personal agent itself.
	needsNoAddr  = regexp.MustCompile(`^ (?:(?:job|backup) \w+ '?(?:[/.~]|s3://|DIRECTORY)|backup restore .* --to '?/|job move|job workers|backup init)`)
	endOfCommand = regexp.MustCompile(`[.,;:)] |\n| ` + program + ` `)
)

// Advice rewrites the commands in a message so that they reach the personal agent, if it is true. Hundreds of
// messages advise a command, so those who show a message do that, and not those who write it.
type Advice bool

// Address returns the text with --addr in each command that lacks and needs it.
func (a Advice) Address(text string) string {
	if !a {
		return text
	}

	var out strings.Builder
	copied := 0
	for _, at := range advised.FindAllStringIndex(text, -1) {
		match := text[at[0]:at[1]]
		if strings.ContainsAny(match, `"'`) {
			continue
		}

		start := at[0] + strings.Index(match, program) + len(program)
		args := text[start:]
		if end := endOfCommand.FindStringIndex(args); end != nil {
			args = args[:end[0]+1]
		}

		if !needsNoAddr.MatchString(args) && !strings.Contains(args, " --addr ") {
			out.WriteString(text[copied:start] + AddrFlag(true))
			copied = start
		}
	}
	return out.String() + text[copied:]
}

// AddressError is like Address. It leaves e unchanged, which may be nil.
func (a Advice) AddressError(e *wire.Error) *wire.Error {
	if !a || e == nil {
		return e
	}

	addressed := *e
	addressed.Message = a.Address(e.Message)
	return &addressed
}
