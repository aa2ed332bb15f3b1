// Package redisstore stores objects in the Redis master of a cluster. ../DESIGN.md
// explains the layout.
package redisstore
