// Package cli implements the framedb command line. It uses the Go client like any other
// program: most commands are one or two calls of package client.
package cli
