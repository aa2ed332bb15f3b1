// Package testkit has the small tools of all tests: waiting, tiers, golden files, payloads and soak runs.
// The packages below it start real servers and agents.
package testkit
