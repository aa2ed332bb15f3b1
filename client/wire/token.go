package wire

import "time"

// MaxTokenName is the length limit of a TokenName, in bytes.
const MaxTokenName = 64

// TokenName names an API token. It is also the token's access key for S3.
type TokenName string

// Validate returns ErrInvalidArgument for a name that cannot be created. A file of tokens may have other names.
func (n TokenName) Validate() error {
	return checkName("token name", string(n), MaxTokenName,
		func(s string) bool { return isAlphanumeric(s[0]) && consistsOf(s, isAlphanumeric, "-_.") },
		"letters, digits and - _ ., starting with a letter or digit")
}

// Token says what an API token allows. A token with patterns is narrow: it reaches only what they match.
type Token struct {
	Name TokenName `json:"name"`
	// Role is reader, writer or admin. A narrow token is a consumer, a reader or a writer.
	Role      string   `json:"role"`
	Sources   []string `json:"sources,omitzero"`
	Instances []string `json:"instances,omitzero"`
	// Groups limits the consumer groups that a narrow token may join. Nil means any group.
	Groups []string `json:"groups,omitzero"`
}

// TokenWithValue is the request and the response of POST /v1/tokens. No other response has the value.
type TokenWithValue struct {
	Token
	// Value is the secret that programs send. If a request has none, the agent generates it.
	Value string `json:"value,omitempty"`
}

// ListedToken is a row of GET /v1/tokens.
type ListedToken struct {
	Token
	// InFile is true for a token from a file of the agent that responds.
	InFile bool `json:"in_file,omitempty"`
}

// Login is the response to POST /v1/login. It is empty if the caller's browser needs no token.
type Login struct {
	// Value stands for the caller's token until Expires.
	Value   string    `json:"value,omitempty"`
	Expires time.Time `json:"expires,omitzero"`
}
