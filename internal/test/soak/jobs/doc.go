// Package jobs is the model test of jobs. Workers, agents and databases are killed at random, while
// objects change, linked files vanish, return, are touched, copied and swapped, their mount goes away,
// functions fail for a while or for good, and versions come and are taken back. No stored
// result may ever be wrong, and in the end each present object has its result or a named failure. Without
// deaths, one run must fail no good object and repeat no successful call. Neither may two steps of a chain,
// the second of which reads its source. FRAMEDB_TEST_SOAK repeats it,
// and FRAMEDB_TEST_SEED repeats its choices.
package jobs
