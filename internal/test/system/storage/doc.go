// Package storage tests persistent instances against agent processes, with real MariaDB: objects,
// S3, backups and a full disk.
package storage
