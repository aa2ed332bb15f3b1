package agenttest

import (
	"os"
	"path/filepath"
)

// Secret is what the agents of a deployment share, unless a standalone one has generated its own before.
const Secret = "the-secret-of-the-deployment"

// SecretFile returns the file from which the agent takes its secret by default.
func (a *Agent) SecretFile() string { return filepath.Join(a.Dir, "secret") }

// copySecret gives a member of a deployment the secret of the others, as its operator would. It uses the default
// file, because releases refuse settings that they do not know.
func (a *Agent) copySecret() error {
	isSingle := a.deployment.isSingle && len(a.deployment.Agents) == 1
	if _, err := os.Stat(a.SecretFile()); err == nil || isSingle || a.WithoutSecret {
		return nil
	}

	secret := []byte(Secret + "\n")
	for _, other := range a.deployment.Agents {
		if theirs, err := os.ReadFile(other.SecretFile()); err == nil {
			secret = theirs
			break
		}
	}

	if err := os.MkdirAll(a.Dir, 0o750); err != nil {
		return err
	}
	return os.WriteFile(a.SecretFile(), secret, 0o600)
}
