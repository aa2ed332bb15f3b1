// Package jobs tests jobs against agent processes: commands that get signals, and agents that restart.
package jobs
