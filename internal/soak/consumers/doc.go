// Package consumers tests the Go consumer, the consume command and HTTP viewers against agent
// processes: orderly stops, outages, and changes of the agent. The package has only tests.
package consumers
