// Package security tests tokens, passwords, TLS, the agents' secret and the audit log against agent processes.
package security
