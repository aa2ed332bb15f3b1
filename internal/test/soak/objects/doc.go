// Package objects has the model tests of stores.
//
// One kills MariaDB, Redis and clients during puts, deletes and copies, and checks the outcome against a ledger.
// FRAMEDB_TEST_LARGE raises the number of kills.
//
// The other checks listings, tars, sizes, checks and backups while eight clients replace and delete objects of all
// sizes: in a bucket on MariaDB, a bucket on SQLite, a persistent instance and a cluster. FRAMEDB_TEST_SOAK sets
// its length, and FRAMEDB_TEST_SEED repeats each client's choices.
package objects
