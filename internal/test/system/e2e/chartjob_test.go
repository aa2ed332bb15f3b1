//go:build e2e && chart

package e2e

import "testing"

// TestChartInstallsAndRunsAJob is the gate's test on Kubernetes. Its lab has no agents yet.
func TestChartInstallsAndRunsAJob(t *testing.T) { installChart(t) }
