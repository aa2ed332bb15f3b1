// Package pagetest tests the agent's web page in Chromium, against a real agent and real
// Redis servers. It has only tests.
package pagetest
