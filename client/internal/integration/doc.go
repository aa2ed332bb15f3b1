// Package integration tests the client against real parts of the agent.
//
// These tests are not in package client, because go mod tidy adds the modules that a package's tests
// import to the go.sum of each program that uses the package.
package integration
