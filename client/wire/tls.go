package wire

// TLSState says how the Redis and Sentinel servers of a cluster are reached over TCP. Unix
// sockets are always plaintext.
type TLSState string

const (
	TLSOff TLSState = ""
	// TLSSwitching means that each server may use either protocol. The owner stores it before
	// it changes the first server.
	TLSSwitching TLSState = "switching"
	TLSOn        TLSState = "on"
)
