// Package clusters has a seeded model of several clusters on one node. It creates, scales, fails over and
// removes them without pauses, and restarts the agent, while a program writes to each. After every few steps,
// each cluster must hold only its own objects, and all that it has acknowledged.
//
// A second model stops the members of one cluster with backup, on one node and across three. They return
// in any order, with empty, older or lagging copies. No confirmed put may be lost.
//
// A third model keeps a ledger of default writes while members stall and splits move. It runs on real
// servers, and as a simulation in which Sentinel may promote any member.
//
// FRAMEDB_TEST_SEED repeats the steps of a run, and FRAMEDB_TEST_SOAK sets its length.
package clusters
