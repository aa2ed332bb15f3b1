// Package reststore accesses objects through an agent's REST API. This adds a network hop,
// but needs neither a route to the database nor its password.
//
// It serves buckets and the framedb command. A program needs it only if it cannot reach the
// database of another instance, and then passes the [Backend] to objects.New.
package reststore
