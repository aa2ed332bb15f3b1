// Package personal tests the personal agent, and jobs on directories.
package personal
