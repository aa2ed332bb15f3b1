// Package security tests tokens, passwords, TLS, gossip keys and the audit log against agent processes.
package security
