// Package fleet tests a day of five agent processes with cameras and two stages: a drain, the
// node's return, a balance, a server's death, and the loss of the voters. After each of them, all
// groups must have got the same frames. The package has only tests.
package fleet
