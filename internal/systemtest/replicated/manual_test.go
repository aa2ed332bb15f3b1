//go:build replicated

package replicated

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/framedb/framedb/internal/testkit/agenttest"
)

// manualBlock matches a block of commands, whose first line says where to run them.
var manualBlock = regexp.MustCompile("(?m)^# on (.*)\n((?:[^`\n].*\n)+)")

// step is one block of commands in the manual.
type step struct{ where, commands string }

// steps returns the blocks below a heading of the manual, with the addresses of the lab.
func (r *recipe) steps(heading string) (steps []step) {
	r.t.Helper()
	page, err := os.ReadFile(filepath.Join(*files, "docs/operations/high-availability.md"))
	agenttest.Must(r.t, err)

	_, section, _ := strings.Cut(string(page), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for _, s := range r.servers {
		section = strings.ReplaceAll(section, "192.0.2."+strings.TrimPrefix(s.name(), "server-"), s.address())
	}

	for _, match := range manualBlock.FindAllStringSubmatch(section, -1) {
		steps = append(steps, step{where: match[1], commands: match[2]})
	}
	if len(steps) == 0 {
		r.t.Fatalf("the manual has no commands below the heading %q", heading)
	}
	return steps
}

// follow runs steps. chosen is the server that they call the first, the new or the newest.
// edits are pairs of a placeholder and its value.
func (r *recipe) follow(steps []step, chosen *server, edits ...string) {
	r.t.Helper()
	for _, step := range steps {
		for _, s := range r.serversOf(step, chosen) {
			began := time.Now()
			s.run(strings.NewReplacer(edits...).Replace(step.commands))

			first, _, _ := strings.Cut(strings.TrimSpace(step.commands), "\n")
			r.t.Logf("%4.0f s  %s: %s", time.Since(began).Seconds(), s.name(), first)
		}
	}
}

func (r *recipe) serversOf(step step, chosen *server) []*server {
	r.t.Helper()
	switch step.where {
	case "each server":
		return r.servers
	case "the other servers":
		return r.others(chosen)
	case "the first server", "the new server", "the newest server":
		return []*server{chosen}
	}

	r.t.Fatalf("the manual names the unknown place %q", step.where)
	return nil
}

func (r *recipe) others(than *server) []*server {
	return slices.DeleteFunc(slices.Clone(r.servers), func(s *server) bool { return s == than })
}
