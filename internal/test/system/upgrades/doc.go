// Package upgrades tests the two promises to users of a release: its stored data opens, and the
// clients of the latest release work with today's agents. It also tests that old and new agents never mix.
package upgrades
