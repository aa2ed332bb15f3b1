// Package runs tests the runs whose agent or writer is stopped. The packages client, internal/cameras/runs
// and agent/cli test the others.
package runs
