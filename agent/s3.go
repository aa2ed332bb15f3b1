package agent

import (
	"context"
	"encoding/xml"

	"github.com/framedb/framedb/client/wire"
)

// plainS3 is the response to a plaintext request on the S3 endpoint's TLS listener.
const plainS3 = "HTTP/1.1 400 Bad Request\r\nContent-Type: application/xml\r\nConnection: close\r\n\r\n" + xml.Header +
	"<Error><Code>InvalidRequest</Code><Message>this agent speaks TLS: use https://, and set AWS_CA_BUNDLE to its CA file</Message></Error>\n"

// listenS3 binds the address of the S3 endpoint, if there is one.
func listenS3(_ context.Context, a *agent) error {
	if a.cfg.S3Listen == "" {
		return nil
	}
	network := a.network()
	network.Refusal = plainS3
	l, err := network.Listen(a.cfg.S3Listen)
	if err != nil {
		return wire.InField("s3_listen", wire.Errorf(wire.CodeConflict,
			"%v: stop the program that listens there, or give another address (--s3-listen)", err))
	}
	a.s3, a.cfg.S3Listen = l, l.Addr().String()
	a.lifecycle.started("S3 listener", closer(l))
	a.log.Info("the S3 endpoint is on", "url", a.s3URL())
	return nil
}

// s3URL returns the URL of the S3 endpoint, or "" if there is none.
func (a *agent) s3URL() string {
	switch {
	case a.s3 == nil:
		return ""
	case a.certs != nil:
		return "https://" + a.reachable(a.cfg.S3Listen)
	}
	return "http://" + a.reachable(a.cfg.S3Listen)
}
