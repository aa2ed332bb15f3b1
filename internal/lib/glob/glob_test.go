package glob

import (
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"
)

func TestPatternAgreesWithBash(t *testing.T) {
	names := []string{"[!a].jpg", "a.JPG", "a.jpg", "b.png", "x/a.jpg", "x/x/y/b.png", "x/y/a.jpg", "y/ü.jpg", "{a},b}"}
	dir := t.TempDir()
	for _, name := range names {
		if err := os.MkdirAll(path.Dir(path.Join(dir, name)), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}

	elements := []string{"**", "*", "x", "?.jpg", "**.jpg", "[!a]*", `\[!a]*`, "[a-b].*", "*.{jpg,png}", "{x,{y,z}}", "{a}*"}
	var patterns []string
	for _, start := range []string{"", "**/", "*/", "x/**/", "**/y/", "**/**/", "{x,y}/", "a.jpg/"} {
		for _, element := range elements {
			patterns = append(patterns, start+element)
		}
	}

	for _, pattern := range patterns {
		bash := exec.Command("bash", "-O", "globstar", "-c", `for f in `+pattern+`; do if [ -f "$f" ]; then echo "$f"; fi; done`)
		bash.Dir, bash.Env = dir, []string{"LC_ALL=C.UTF-8"}
		out, err := bash.Output()
		if err != nil {
			t.Fatal(err)
		}

		want := slices.Compact(slices.Sorted(strings.FieldsSeq(string(out))))
		got := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !Pattern(pattern).Match(name) })
		if err := Pattern(pattern).Check(); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: got %q and %v, want %q", pattern, got, err, want)
		}
	}
}

func TestPatternLeadsOnlyIntoDirectoriesThatMayMatch(t *testing.T) {
	for pattern, want := range map[Pattern]bool{"": true, "**": true, "*/y/*": true, "*/*": false, "*": false, "z/**": false} {
		if got := pattern.MayMatchBelow("x/y"); got != want {
			t.Errorf("%q: got %v, want %v", pattern, got, want)
		}
	}
}

func TestCheckRefusesBadPatterns(t *testing.T) {
	for _, pattern := range []string{"[a", "*/", "*/../a", "*/./a", "[[:digit:]]", "\xff", strings.Repeat("{a,b}", 200), strings.Repeat("a", 2000)} {
		if Pattern(pattern).Check() == nil {
			t.Errorf("%.40q: got no error", pattern)
		}
	}
}

// FuzzPattern checks what lets a scan skip names: no match lies outside the prefix, or below a skipped directory.
func FuzzPattern(f *testing.F) {
	f.Add("a*/**/{b,c}", "a1/x/c")
	f.Add(`\[!a]?*`, `[!a]*\{b,c}[[:digit:]]`)

	f.Fuzz(func(t *testing.T, text, name string) {
		if name == "" || Quote(name).Check() != nil {
			return
		}
		if got, isWhole := Quote(name).Prefix(); got != name || !isWhole || !Quote(name).Match(name) {
			t.Errorf("%q does not stand for itself", name)
		}

		p := Pattern(text)
		if p.Check() != nil || !p.Match(name) {
			return
		}
		if prefix, isWhole := p.Prefix(); !strings.HasPrefix(name, prefix) || (isWhole && name != prefix) {
			t.Errorf("%q: got the prefix %q, which does not fit %q", p, prefix, name)
		}
		for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) {
			if !p.MayMatchBelow(dir) {
				t.Errorf("%q skips %q, which has %q", p, dir, name)
			}
		}
	})
}
