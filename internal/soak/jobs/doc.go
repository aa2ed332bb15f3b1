// Package jobs is the model test of jobs. Workers, agents and databases are killed at random, while
// objects and the version change. No stored result may ever be wrong, and in the end each present
// object has its result or a named failure. FRAMEDB_TEST_SOAK repeats it, and FRAMEDB_TEST_SEED
// repeats its choices.
package jobs
