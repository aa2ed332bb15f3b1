// Package frames tests each way to write and to ingest a frame against agent processes.
package frames
