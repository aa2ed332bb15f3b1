// Package smoke has a short system test of each subject, in a file with that subject's name.
// They are the only system tests that `make test` runs.
package smoke
