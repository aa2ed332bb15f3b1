package agenttest

import (
	"fmt"
	"strings"
	"testing"
)

func TestLogFindsCrashes(t *testing.T) {
	for line, isCrash := range map[string]bool{
		`WARNING: DATA RACE`:                                                true,
		`panic: assignment to entry in nil map`:                             true,
		`panic: ` + Injected + `f`:                                          true,
		`fatal error: concurrent map writes`:                                true,
		`level=ERROR msg="handler panicked" panic=boom`:                     true,
		`level=ERROR msg="a backup crashed" panic.value=boom`:               true,
		`{"level":"ERROR","msg":"an actor crashed","panic":"boom"}`:         true,
		`level=ERROR msg="an actor crashed" panic="` + Injected + `f"`:      false,
		`level=WARN msg="a server has ended" reason="fatal error: no disk"`: false,
	} {
		var log Log
		fmt.Fprintf(&log, "msg=ready\n%s\n%s", line, strings.Repeat("msg=later\n", shownBytes))
		if report := log.crash(); strings.HasPrefix(report, line) != isCrash || (report != "") != isCrash {
			t.Errorf("%s gives the report %.80q", line, report)
		}
	}
}
