package cluster

import "github.com/framedb/framedb/client/wire"

// Encryption is a step in the migration from plaintext to encrypted gossip. The order is:
// no keys, EncryptionAccepted, EncryptionSent, EncryptionRequired. Agents more than one
// step apart cannot communicate and consider each other dead, so finish each step on all
// agents before starting the next. Reverse the order to disable encryption.
type Encryption string

const (
	// EncryptionAccepted sends plaintext and accepts both forms.
	EncryptionAccepted Encryption = "accepted"
	// EncryptionSent sends encrypted gossip and accepts both forms.
	EncryptionSent Encryption = "sent"
	// EncryptionRequired sends and accepts only encrypted gossip.
	EncryptionRequired Encryption = "required"
)

func (e Encryption) sendsEncrypted() bool { return e != EncryptionAccepted }

func (e Encryption) refusesPlain() bool { return e == "" || e == EncryptionRequired }

// Validate returns ErrInvalidArgument if e is unknown, or is set without a key file.
func (e Encryption) Validate(keyFile string) error {
	switch e {
	case "":
		return nil
	case EncryptionAccepted, EncryptionSent, EncryptionRequired:
		if keyFile == "" {
			return wire.Errorf(wire.CodeInvalidArgument, "gossip cannot be encrypted without keys: set a key file, or remove this setting")
		}
		return nil
	}
	return wire.Errorf(wire.CodeInvalidArgument, "%q is unknown: give %s, %s or %s", e, EncryptionAccepted, EncryptionSent, EncryptionRequired)
}
