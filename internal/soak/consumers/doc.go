// Package consumers tests the Go consumer, the consume command and HTTP viewers against agent
// processes: orderly stops, outages, changes of the agent, and batches of files.
// The package has only tests.
package consumers
