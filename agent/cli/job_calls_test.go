package cli

import (
	"fmt"
	"os"
	"path/filepath"
)

// Each way of refusing comes once, for one object that has only three attempts.
func testJobRefusedCall(fx jobFixture) {
	fx.put("corpus/busy/a", "a")
	script := fmt.Sprintf(`cd %s
		mkdir 1 2>&- && exit 75
		mkdir 2 2>&- && { echo 'curl: (22) The requested URL returned error: 429' >&2; exit 22; }
		mkdir 3 2>&- && { echo '< retry-after: 0' >&2; exit 1; }
		cat`, fx.TempDir())

	fx.run("job run corpus/busy busy -- sh -c "+script, 0, `busy +1 +0 +0 +1`, "a call was refused", "!has failed")
	fx.run("job run corpus/busy busy-plain -- sh -c echo error in line 429 >&2; exit 1", 1, "!was refused")
}

func testJobTrialAndRedo(fx jobFixture) {
	for _, name := range []string{"a", "b", "c"} {
		fx.put("corpus/trial/"+name, name)
	}
	run := func(script string, code int, patterns ...string) {
		fx.Helper()
		path := filepath.Join(fx.TempDir(), "ask.sh")
		if err := os.WriteFile(path, []byte(script), 0o600); err != nil {
			fx.Fatal(err)
		}
		fx.run("job run corpus/trial trial --limit 2 -j 3 -- sh "+path, code, patterns...)
	}

	run("cat\n", 0, `trial +2 +1 +0 +2`)
	run("# a comment\ncat\n", 0, `trial +3 +0 +0 +1`, "!has changed")
	run("wc\n", 4, `already \(3\).*--keep-results.*new version.*job redo corpus trial --all`)

	fx.run("job redo corpus trial", 0, "0 results")
	fx.run("job redo corpus trial trial/a --all", 2, "either keys or --all")
	fx.run("job redo corpus trial trial/a trial/b", 0, "2 results")
	fx.run("job redo corpus trial --all", 0, "1 result ")
	run("wc\n", 0, `trial +2 +1 +0 +2`, "!has changed")
}
