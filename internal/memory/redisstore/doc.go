// Package redisstore stores objects in the Redis master of a cluster. client/objects/DESIGN.md
// explains the layout.
//
// It serves package client and the agent; programs get a store from client.Client.Objects.
package redisstore
