// Package buckets tests buckets against agent processes, with real MariaDB: their files across
// nodes, crashes, and disks that are full or missing.
package buckets
