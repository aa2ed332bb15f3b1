// Package objects is the model test of stores. It kills MariaDB, Redis and clients during puts, deletes and
// copies, and checks the outcome against a ledger. FRAMEDB_TEST_LARGE raises the number of kills.
package objects
