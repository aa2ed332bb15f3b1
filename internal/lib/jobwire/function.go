package jobwire

// Function identifies a worker's function together with what that reads, such as a prompt in a global variable.
type Function struct {
	// Fingerprint is "METHOD:HASH" of all Parts.
	Fingerprint string `json:"fingerprint"`
	// Parts has a hash for each name that a warning may show, such as "PROMPT". Two functions differ only in the
	// parts that both have.
	Parts map[string]string `json:"parts,omitempty"`
}

// Mixture says that results come from functions that differ.
type Mixture struct {
	// Differences names the parts that differ, as far as they are known.
	Differences []string `json:"differences,omitempty"`
	// Functions has their fingerprints, if those are all that is known to differ. A reader may know their parts.
	Functions []string `json:"functions,omitempty"`
}
