// Package fleet tests several servers with a cluster on each: placement, drains, balances, a
// server's death and its removal. Its longest test is a day of five agents with cameras and two
// stages, in which all groups must get the same frames.
package fleet
