// Package naming has the words by which messages name a persistent instance and its commands. The user
// of a bucket reads "bucket", and is sent to framedb bucket.
package naming

import (
	"regexp"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// kind has the noun and the group of commands for one kind of instance.
type kind struct{ noun, group string }

var (
	bucket = kind{"bucket", "bucket"}
	plain  = kind{"persistent instance", "storage"}
)

func kindOf(p *wire.PersistentInstance) kind {
	if p.Layout().IsBucket() {
		return bucket
	}
	return plain
}

func (k kind) command(verb string) string { return "framedb " + k.group + " " + verb }

// Noun returns "bucket" or "persistent instance".
func Noun(p *wire.PersistentInstance) string { return kindOf(p).noun }

// Group returns the word after framedb in the commands for an instance.
func Group(p *wire.PersistentInstance) string { return kindOf(p).group }

// Instance returns the name of an instance together with its kind, such as "bucket archive".
func Instance(p *wire.PersistentInstance) string { return Noun(p) + " " + string(p.ID) }

// Command returns a command for an instance, such as "framedb bucket info archive".
func Command(p *wire.PersistentInstance, verb string) string {
	return kindOf(p).command(verb) + " " + string(p.ID)
}

// List returns the command that lists an instance among those of its kind.
func List(p *wire.PersistentInstance) string { return kindOf(p).command("list") }

// Parse returns the ID in a result of Instance, and the command that shows that instance.
func Parse(name string) (id wire.FrameDBID, info string, ok bool) {
	for _, k := range []kind{bucket, plain} {
		if rest, found := strings.CutPrefix(name, k.noun+" "); found {
			return wire.FrameDBID(rest), k.command("info") + " " + rest, true
		}
	}
	return "", "", false
}

// mention matches an instance in a refusal of the store. One of its two groups has the ID.
var mention = regexp.MustCompile(`persistent instance "([^"]+)"|framedb storage info (\S+)`)

// Reword returns a refusal of the store with the words for each bucket that it mentions. The store cannot
// choose them itself: it keeps its refusals in a table, which must be equal on agents of different versions.
func Reword(refusal string, find func(wire.FrameDBID) (*wire.PersistentInstance, bool)) string {
	return mention.ReplaceAllStringFunc(refusal, func(words string) string {
		groups := mention.FindStringSubmatch(words)
		quoted, inCommand := groups[1], groups[2]

		p, found := find(wire.FrameDBID(quoted + inCommand))
		switch {
		case !found:
			return words
		case inCommand != "":
			return Command(p, "info")
		}
		return Noun(p) + ` "` + quoted + `"`
	})
}
