// Package clusters tests Redis clusters against agent processes: the routes of the first FrameDB,
// failovers, stable addresses, clusters across nodes, and `framedb apply`.
package clusters
