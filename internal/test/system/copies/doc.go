// Package copies tests persistent instances with three copies, on real agents with MariaDB and Galera.
//
// Galera can fork while all members say Synced, so each test ends by comparing the members' own rows.
// The long scenarios have the build tag replicated, and `make test-replicated` runs them.
package copies
