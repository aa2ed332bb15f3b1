package feature

import (
	"net/http"
	"strconv"
	"strings"
)

// header carries an agent's data format in each of its responses to /readyz. Format 14 is the first that sends it.
const header = "X-Framedb-Data-Format"

// Announce adds this version's data format to a response to /readyz.
func Announce(h http.Header) { h.Set(header, strconv.Itoa(Format)) }

// IsOlderAgent reports whether a response to /readyz comes from an agent of an earlier data format,
// ready or not. A refusal or a proxy's error page says nothing about the agent.
func IsOlderAgent(res *http.Response) bool {
	isVerdict := res.StatusCode == http.StatusOK || res.StatusCode == http.StatusServiceUnavailable
	if !isVerdict || !strings.HasPrefix(res.Header.Get("Content-Type"), "application/json") {
		return false
	}

	format, _ := strconv.Atoi(res.Header.Get(header)) // 0 if it is missing
	return format < Format
}
