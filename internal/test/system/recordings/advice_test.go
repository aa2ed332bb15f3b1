package recordings

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// advisedCommand matches a noun, a verb and their arguments.
	advisedCommand = regexp.MustCompile(`framedb ((?:camera|cluster|group|ingestion|recording|source) [a-z]+(?: [\w'=-]+)+)`)
	settingWord    = regexp.MustCompile(`[\w./-]+`)
)

// follow runs the first command that a text advises. It fills in pairs of a placeholder and its value.
func (fx *fixture) follow(text string, values ...string) (advice string) {
	fx.Helper()
	match := advisedCommand.FindStringSubmatch(text)
	if match == nil {
		fx.Fatalf("got no advice in %q", text)
	}

	line := strings.NewReplacer(append(values, "''", "")...).Replace(match[1])
	if strings.HasPrefix(line, "camera") {
		line += " --no-wait"
	}
	fx.must(line)
	return match[0]
}

// settings returns the words of all settings of the deployment.
func (fx *fixture) settings() []string {
	fx.Helper()
	out, code := fx.framedb("export")
	if code != 0 {
		fx.Fatal(out)
	}
	return settingWord.FindAllString(out, -1)
}

func TestAdviceEndsItsSituationAndLosesNothingElse(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.must("camera add gate rtsp://127.0.0.1:9/main --fps 5 --record archive --no-wait")

	const consume = "consume --until-end --timeout 1s --exec true "
	for _, c := range []struct {
		setup, command string
		replaced       string // the words of the settings that the advice is about
	}{
		{"ingestion update gate --ack replicated:1", "source metadata gate --local", "replicated 1"},
		{"", "ingestion update gate --ack replicated:1", "local_source true"},
		{"ingestion update gate --target archive", "recording start gate", "target archive"},
		{"camera update gate --record-only --no-wait", "recording stop gate", "only true"},
		{"", "recording start unmapped --to archive", ""},
		{"source map keyed --sizes 8x8", "recording start keyed --to archive", ""},
		{"source map door --sizes 8x8", "camera add door rtsp://127.0.0.1:9/main --no-wait", ""},
		{"", consume + "yard", ""},
		{"source map hall --sizes 8x8", consume + "hall", ""},
		{"group create boxes again --keep-last 7", consume + "again --group boxes --forward", ""},
		{"", consume + "again --group boxes", "forward true"},
	} {
		if c.setup != "" {
			fx.must(c.setup)
		}

		// A refusal needs no timeout, which only ends a consumer that was admitted.
		out, _ := fx.framedb(strings.Replace(c.command, "--timeout 1s", "", 1))
		lost := fx.settings()
		advice := fx.follow(out)

		for _, word := range fx.settings() {
			if i := slices.Index(lost, word); i >= 0 {
				lost = slices.Delete(lost, i, i+1)
			}
		}
		if want := strings.Fields(c.replaced); !slices.Equal(slices.Sorted(slices.Values(lost)), slices.Sorted(slices.Values(want))) {
			t.Errorf("%s: the settings have lost %q, want %q", advice, lost, want)
		}
		if out, _ := fx.framedb(c.command); strings.Contains(out, advice) {
			t.Errorf("%s: got the same advice again: %s", c.command, out)
		}
	}
}
