// Package consumers tests consumers and their groups against agent processes: the Go consumer, the
// consume command and HTTP viewers, through orderly stops, outages, changes of the agent, and
// batches of files.
package consumers
