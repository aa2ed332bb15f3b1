package folders

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/atomicfile"
)

// claim names the agent that has taken a folder. The description has the latest one, and each agent
// keeps a receipt of its own. DESIGN.md has the reasons.
type claim struct {
	// Turn is 1 for the agent that has created the folder, and grows when another takes it. 0 names nobody.
	Turn uint64 `json:"turn"`
	// Deployment is empty for a description of data format 7, which names only the node.
	Deployment string        `json:"deployment"`
	Node       wire.NodeName `json:"node"`
}

// namesOther reports whether c is from another agent than self, whatever their turns are.
func (c claim) namesOther(self claim) bool {
	isOtherDeployment := c.Deployment != "" && c.Deployment != self.Deployment
	return c.Turn > 0 && (isOtherDeployment || c.Node != self.Node)
}

// displaces reports whether c is from an agent that has taken the folder after self, whose receipt has own.
// The receipt may name another deployment than self, because a recovery of Raft changes that ID.
func (c claim) displaces(self, own claim) bool {
	return c.namesOther(self) && c != own && c.Turn >= own.Turn
}

// followedBy returns the claim with which self, whose receipt has own, takes or keeps a folder that has c.
func (c claim) followedBy(self, own claim) claim {
	self.Turn = max(c.Turn, own.Turn, 1)
	if c.namesOther(self) && c.Turn >= own.Turn {
		self.Turn++
	}
	return self
}

// readClaim returns the claim in the description of a folder, also of a later format. A description that
// is missing or damaged names nobody.
func readClaim(folder string) (claim, error) {
	text, err := os.ReadFile(filepath.Join(folder, descriptionFile))
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return claim{}, nil
	} else if err != nil {
		return claim{}, err
	}

	var found struct {
		Claim claim `json:"claim"`
		Spec  struct {
			Bodies struct {
				Node wire.NodeName `json:"node"`
			} `json:"bodies"`
		} `json:"spec"`
	}
	if json.Unmarshal(text, &found) != nil {
		return claim{}, nil
	}

	if found.Claim.Turn == 0 && found.Spec.Bodies.Node != "" {
		return claim{Turn: 1, Node: found.Spec.Bodies.Node}, nil
	}
	return found.Claim, nil
}

// receipt is an agent's copy of its claim to a folder.
type receipt struct {
	claim
	// After is set while an adoption is being proposed. The claim then counts only for a bucket with a
	// higher create index, so that a failed request gives nothing to the bucket that it was to replace.
	After uint64 `json:"after,omitempty"`
	// HasYielded takes the place of a claim after an agent of data format 7 was seen to have the folder.
	HasYielded bool `json:"has_yielded,omitempty"`
}

// claimFor returns the claim that counts for a bucket with this create index.
func (r receipt) claimFor(createIndex uint64) claim {
	if r.After != 0 && createIndex <= r.After {
		return claim{}
	}
	return r.claim
}

// receipts is a directory with one receipt for each folder, under the folder's name. "" keeps none.
type receipts string

func (r receipts) pathOf(folder string) string {
	return filepath.Join(string(r), filepath.Base(folder))
}

// read returns the zero value if the receipt is missing or damaged.
func (r receipts) read(folder string) (found receipt) {
	if r == "" {
		return receipt{}
	}

	text, err := os.ReadFile(r.pathOf(folder))
	if err != nil || json.Unmarshal(text, &found) != nil {
		return receipt{}
	}
	return found
}

func (r receipts) write(folder string, wanted receipt) error {
	if r == "" || r.read(folder) == wanted {
		return nil
	}

	text, err := json.Marshal(wanted)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(string(r), modePrivate); err != nil {
		return err
	}
	return atomicfile.Write(r.pathOf(folder), append(text, '\n'), 0o600)
}

func (r receipts) remove(folder string) {
	if r != "" {
		os.Remove(r.pathOf(folder)) // one that stays does no harm
	}
}

// IsAnothers reports whether a folder must outlive a stopped agent, whose Config.ReceiptsDir is given: another
// agent has locked it or claimed it since, or its description cannot be read.
func IsAnothers(folder, receiptsDir string) bool {
	found, err := readClaim(folder)
	if err != nil || isLocked(folder) {
		return true
	}

	last := receipts(receiptsDir).read(folder)
	if last.Turn == 0 {
		return found.Deployment != "" || last.HasYielded // an agent of data format 7 has kept no receipts
	}
	return found.displaces(last.claim, last.claimFor(0))
}
