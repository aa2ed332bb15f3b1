// Package archtest has the tests of the rules for the source and the manual. They only read files,
// so they run without the race detector.
package archtest
