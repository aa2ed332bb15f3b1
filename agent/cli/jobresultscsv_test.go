package cli

import (
	"io"
	"net/http"
	"strings"
)

func testJobCSV(fx jobFixture) {
	long := strings.Repeat("x", 1_100_000) // too large to come with the listing
	fx.put("corpus/csv/=a", `[{"label": "=1+1", "box": {"xmin": -1}}, {"label": "\u001b[2J"}]`)
	fx.put("corpus/csv/b", `{"text": "`+long+`"}`)
	fx.put("corpus/csv/empty", "")
	fx.run("job run corpus/csv/ csv --content-type application/json -- grep .", 1)

	want := "key,label,box,text\r\ncsv/=a,'=1+1,\"{\"\"xmin\"\":-1}\",\r\ncsv/=a,\x1b[2J,,\r\ncsv/b,,," + long + "\r\n"
	const warning = "warning: an apostrophe keeps spreadsheets from computing 1 cell: for a program, give --escape-formulas=false\n" +
		"warning: the results lack objects that are left or have failed (1): see framedb --addr "
	for _, target := range []string{"corpus", "corpus/csv", "corpus/csv/"} {
		if got, code := fx.execute(fx.Context(), "job results -o csv "+target+" csv"); code != 0 || !strings.HasPrefix(got, want+warning) {
			fx.Errorf("%s: got %.200q and the exit code %d, want %.200q and a warning", target, got, code, want)
		}
	}

	res, got := fx.getResults("corpus/csv", "format=csv")
	if got != want || res.Header.Get("Framedb-Job-Missing") != "1" || res.Header.Get("Content-Disposition") != "attachment; filename=csv.csv" {
		fx.Errorf("got %.200q with %v from the route, want %.200q", got, res.Header, want)
	}
	if got := res.Header.Get("Framedb-Job-Escaped"); got != "1" {
		fx.Errorf("got %q escaped cells, want 1", got)
	}
	if _, got := fx.getResults("corpus/csv", "format=csv&escape_formulas=false"); got != strings.Replace(want, "'", "", 1) {
		fx.Errorf("got %.200q, want no apostrophe", got)
	}
	fx.run("job results corpus csv -o csv --include =* --escape-formulas=false", 0, `csv/=a,=1\+1,`, "!apostrophe")

	for _, query := range []string{"format=csv&escape_formulas=no", "scan=no", "missing_inputs=no", "format=xlsx", "format=csv&after=corpus/results/csv/csv/b"} {
		if res, got := fx.getResults("corpus/csv", query); res.StatusCode != http.StatusBadRequest {
			fx.Errorf("%s: got %s, %.200q, want 400", query, res.Status, got)
		}
	}

	fx.run("job results corpus/csv/ csv --include =*", 0, `^\{"key":"csv/=a","value":\[`)
	fx.run("job results corpus/other/ csv", 4, `processes the folder "csv/", not "other/"`)
	fx.run("job results corpus csv -o xlsx", 2, "give json or csv")
	fx.run("job status corpus csv -o csv", 2, "give table or json")

	fx.run("job run corpus/csv/ some --include =* --include empty --content-type application/json -- grep .", 1)
	fx.run("job results corpus some -o csv --include empty --include =*", 0, "the results lack")
	for _, narrower := range []string{"--include =*", "--exclude empty"} {
		fx.run("job results corpus some -o csv "+narrower, 0, "!the results lack")
	}

	fx.put("corpus/csv/=new", "{}")
	for _, format := range []string{"json", "csv"} {
		fx.run("job results corpus some -o "+format, 4, "csv/=a", `unfinished, so the results lack objects \(1\)`)
		fx.run("job results corpus some --partial -o "+format, 0, "csv/=a", `left or have failed \(2\)`)
	}
	fx.run("job results corpus some --include =a", 0, "!lack")

	fx.run("job run corpus/csv/ notjson --include =* --content-type application/json -- echo {", 0)
	fx.run("job results corpus notjson -o csv", 2, `"csv/=a" cannot be written as CSV: it is not JSON`, "!key")
	if res, got := fx.getResults("corpus/notjson", "format=csv"); res.StatusCode != http.StatusBadRequest || !strings.Contains(got, "not JSON") {
		fx.Errorf("got %s, %.200q, want 400 and the reason", res.Status, got)
	}

	fx.answers = "\n"
	fx.run("job results corpus csv -o csv --include =a --escape-formulas=false", 0, `\ncsv/=a,\\x1b\[2J,\n$`, "!\x1b")
}

func (fx jobFixture) getResults(job, query string) (*http.Response, string) {
	fx.Helper()
	res, err := http.Get(fx.api.URL + "/v1/jobs/" + job + "/results?" + query)
	if err != nil {
		fx.Fatal(err)
	}
	defer res.Body.Close()

	body, err := io.ReadAll(res.Body)
	if err != nil {
		fx.Fatal(err)
	}
	return res, string(body)
}
