package jobexec

import (
	"os/exec"
	"regexp"
	"strconv"
	"time"

	"github.com/framedb/framedb/client"
)

// exitRefused is EX_TEMPFAIL of sysexits.h.
const exitRefused = 75

var (
	// refusedStatus matches how curl, wget and the common libraries name the statuses 429, 503 and 529.
	refusedStatus = regexp.MustCompile(`(?i)\b(returned error:|HTTP Error|HTTP/[\d.]+|status code|Error code:) (429|503|529)\b|\b429\W+Too Many Requests|\b503\W+Service Unavailable`)
	retryAfter    = regexp.MustCompile(`(?im)^\W*Retry-After: *(\d{1,9})\s*$`)
)

// asRefusal returns the error of a program as a refusal, if its exit code or the end of its stderr says so.
func asRefusal(err error, exit *exec.ExitError, stderr string) error {
	after := retryAfter.FindStringSubmatch(stderr)
	if after == nil && exit.ExitCode() != exitRefused && !refusedStatus.MatchString(stderr) {
		return err
	}

	refusal := &client.RefusedError{Err: err}
	if after != nil {
		seconds, _ := strconv.Atoi(after[1]) // it has only digits
		refusal.RetryAfter = time.Duration(seconds) * time.Second
	}
	return refusal
}
