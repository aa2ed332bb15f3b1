// Package sqlstore keeps objects in a database that speaks MySQL's protocol:
// TiDB, MariaDB or MySQL. It is the only place that knows SQL. DESIGN.md has the
// layout and the reasons.
//
// It serves package client and the agent.
package sqlstore
