// Package e2e tests FrameDB on a real Kubernetes cluster. lab/ starts the cluster on this
// machine, and run.sh runs the tests in it. The package is a separate module, so that
// programs that import FrameDB do not depend on the Kubernetes server.
package e2e
