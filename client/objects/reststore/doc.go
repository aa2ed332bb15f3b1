// Package reststore accesses objects through an agent's REST API. This adds a network hop,
// but needs neither a route to the database nor its password.
package reststore
