// Package deploytest follows the manual with a real Docker and a real systemd. `make test-deploy` runs it.
//
// The tests use the machine that they run on, as an ordinary user who may use sudo and Docker. run.sh builds
// the files that they need. It then runs them in a lab: roots.sh makes its file systems, lab.sh its
// namespaces, and machine.sh starts the engine there. GitHub's workflow runs them on the runner itself.
package deploytest
