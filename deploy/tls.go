package deploy

import (
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/certs"
	"github.com/framedb/framedb/internal/memory/redisdial"
)

// TLS holds what a node needs for clusters with TLS. A nil TLS is that of an agent without
// certificates.
type TLS struct {
	Authority *redisdial.Authority
	// Certificate is the one for Redis and Sentinel, or nil.
	Certificate *certs.Certs
	// State returns the stored state of a cluster, or wire.TLSSwitching if that is unknown.
	State func(wire.ClusterName) wire.TLSState
}

// Dialer returns the dialer for a cluster's servers.
func (t *TLS) Dialer(name wire.ClusterName) redisdial.Dialer {
	if t == nil {
		return redisdial.Dialer{}
	}
	return redisdial.Dialer{TLS: t.State(name), Authority: t.Authority}
}

// Bundle returns the PEM file for a server that uses TLS.
//
// Errors: ErrInvalidArgument (the agent has no certificate for Redis).
func (t *TLS) Bundle() ([]byte, error) {
	if t == nil || t.Certificate == nil {
		return nil, wire.InField("tls", wire.Errorf(wire.CodeInvalidArgument,
			"the agent has no certificate for Redis: give every agent %s and %s, which `framedb certs` creates", certs.RedisCertField, certs.RedisKeyField))
	}
	return t.Certificate.Bundle(), nil
}

// MemberTLS is what the owner needs to know to switch a member's TLS or renew its
// certificate.
type MemberTLS struct {
	// File is the path of the PEM file that the member's Redis should have loaded, or "".
	// Once Redis can read it, the member's servers start as the last applied spec says.
	File string
	// Problem says why the member cannot get a certificate. It is empty if it can.
	Problem string
}
