package groups

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// narrowTokens holds the token of each pattern that has one. A consumer that names only such a
// pattern sends its token. Other programs use the agents' sockets, where they need none.
var narrowTokens = map[string]string{"*-a?": "the-token-of-the-sources-a", "*-b?": "the-token-of-the-sources-b"}

// tokenSettings returns the environment of agents that require tokens.
func tokenSettings(t *testing.T) (env []string) {
	var narrow strings.Builder
	for pattern, token := range narrowTokens {
		narrow.WriteString("for-" + pattern[2:3] + " consumer " + token + " sources=" + pattern + "\n")
	}
	for name, text := range map[string]string{"API_TOKENS": "ada admin the-token-of-the-admin\n", "NARROW_TOKENS": narrow.String()} {
		file := filepath.Join(t.TempDir(), "tokens")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		env = append(env, "FRAMEDB_"+name+"_FILE="+file)
	}
	return env
}

// authorization returns the consumer's header line, or "".
func (c *consumer) authorization() string {
	if token := narrowTokens[strings.Join(c.hello.Sources, ",")]; token != "" {
		return "Authorization: Bearer " + token + "\r\n"
	}
	return ""
}

// spreadOverTokens lets consumers with different tokens share a spread group.
func (s *scenario) spreadOverTokens() {
	for _, src := range s.sources {
		s.onlyOn(src, single)
	}
	g := s.newGroup()
	g.spread = true
	s.startConsumer(g, []string{"*-a?"})
	s.startConsumer(g, []string{"*-b?"})
	for _, src := range s.sources {
		s.writeDirectly(src, src.clusters())
	}
	s.take(pick(s, g.consumers...), 8, 0)
	s.run(15, plainWrites, plainConsumerSteps, consumerChanges)
}
