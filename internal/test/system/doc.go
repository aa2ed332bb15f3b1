// Package system has the tests that run agents as processes, in a package for each subject.
// They start their agents with [github.com/framedb/framedb/internal/test/testkit/agenttest].
//
// `make test` runs the package smoke, which has a short test of each subject. `make test-system`
// runs the others, and the models in internal/test/soak. `make test-wide` runs those that ask for a
// release before the latest. A test that needs no agent process belongs in the package that it
// tests, where `make test-changed` finds it.
package system
