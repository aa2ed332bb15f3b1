package state

import "github.com/framedb/framedb/client/wire"

// CreateToken stores an API token with its value, which S3's signatures need. The proposer checks the
// role and the patterns. It is of data format 14.
//
// Result: none. Errors: ErrAlreadyExists (another token has the name or the value).
type CreateToken struct{ wire.TokenWithValue }

// RemoveToken deletes an API token. It is of data format 14.
//
// Result: the deleted wire.Token. Errors: ErrNotFound.
type RemoveToken struct {
	Name wire.TokenName `json:"name"`
}

func (CreateToken) Type() CommandType { return "token.create" }
func (RemoveToken) Type() CommandType { return "token.remove" }

func (c CreateToken) apply(t *tx) (any, error) {
	for _, other := range t.Tokens() {
		if other.Name == c.Name {
			return nil, wire.InField("name", wire.Errorf(wire.CodeAlreadyExists, "the token %q exists: give another name, or remove that token first", c.Name))
		}
		if other.Value == c.Value {
			return nil, wire.InField("value", wire.Errorf(wire.CodeAlreadyExists, "the token %q has this value: give another one", other.Name))
		}
	}

	t.insert(tableTokens, &c.TokenWithValue)
	return nil, nil
}

func (c RemoveToken) apply(t *tx) (any, error) {
	old, found := findOne[wire.TokenWithValue](t.View, tableTokens, byID, string(c.Name))
	if !found {
		return nil, wire.Errorf(wire.CodeNotFound, "the token %q is unknown: see framedb token list", c.Name)
	}

	t.remove(tableTokens, old)
	return old.Token, nil
}

// Tokens returns the API tokens that commands have created, by name. The rows have secrets.
func (v *View) Tokens() []*wire.TokenWithValue {
	return findAll[wire.TokenWithValue](v, tableTokens, byID)
}
