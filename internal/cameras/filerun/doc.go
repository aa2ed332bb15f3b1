// Package filerun sends the frames in files and stored objects to a source. It lists and orders
// the inputs, decodes videos and gives them their times, writes the run, and keeps the progress
// file from which an interrupted run continues. It is the body of framedb ingest, and prints
// nothing itself. DESIGN.md describes the flow and the goroutines.
package filerun
