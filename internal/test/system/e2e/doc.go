// Package e2e tests FrameDB on a real Kubernetes cluster. lab/ starts the cluster on this
// machine, and run.sh runs the tests in it. The tests have the build tag e2e, because
// they run only there.
package e2e
