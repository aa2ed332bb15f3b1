// Package redisinfo reads the answer of a Redis or a Sentinel to INFO: lines of the form name:value,
// under headings that begin with "#".
package redisinfo

import (
	"iter"
	"strconv"
	"strings"
)

// All yields the names and values of the fields in their order.
func All(info string) iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) {
		for line := range strings.Lines(info) {
			name, value, isField := strings.Cut(strings.TrimRight(line, "\r\n"), ":")
			if isField && !strings.HasPrefix(name, "#") && !yield(name, value) {
				return
			}
		}
	}
}

// Field returns the value of a field, or "" if it is missing.
func Field(info, name string) string {
	for found, value := range All(info) {
		if found == name {
			return value
		}
	}
	return ""
}

// Int returns the value of a numeric field, or 0 if it is missing or is not an integer.
func Int(info, name string) int64 {
	n, _ := strconv.ParseInt(Field(info, name), 10, 64)
	return n
}

// HasKeys reports whether the section keyspace lists a database. Redis omits the empty ones.
func HasKeys(info string) bool {
	for _, value := range All(info) {
		if strings.HasPrefix(value, "keys=") {
			return true
		}
	}
	return false
}
