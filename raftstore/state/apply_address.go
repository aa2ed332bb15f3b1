package state

import (
	"slices"

	"github.com/framedb/framedb/client/wire"
)

// ChooseAddress sets the active address of an external database that has several, and the
// addresses that are down. It applies only if the instance still has Generation and FormerURL. It
// needs data format 6, as several addresses do.
//
// Result: none. Errors: ErrNotFound, ErrConflict (the choice is outdated), ErrInvalidArgument.
type ChooseAddress struct {
	ID         wire.FrameDBID `json:"framedb_id"`
	Generation uint64         `json:"generation"`
	FormerURL  string         `json:"former_url,omitempty"`
	Address    string         `json:"address"`
	Reason     string         `json:"reason,omitempty"`
}

func (ChooseAddress) Type() CommandType { return "storage.address" }

func (c ChooseAddress) apply(t *tx) (any, error) {
	old, err := t.openStorage(c.ID)
	if err != nil {
		return nil, err
	}
	if old.Generation != c.Generation || old.Status.URL != c.FormerURL {
		return nil, wire.Errorf(wire.CodeConflict, "persistent instance %q has changed since its addresses were checked", c.ID)
	}
	if !hasFallbacks(old) || !slices.Contains(old.External.Addresses(), c.Address) {
		return nil, wire.Errorf(wire.CodeInvalidArgument, "%q is not one of several addresses of persistent instance %q", c.Address, c.ID)
	}

	row := *old
	row.Status.URL, row.Status.AddressReason = "mysql://"+c.Address, c.Reason
	t.putStorage(&row)
	return nil, nil
}

func hasFallbacks(row *wire.PersistentInstance) bool {
	return row.External != nil && row.External.Fallbacks != ""
}

// keepAddress keeps a report from undoing a ChooseAddress or a SetCopies that was applied during its round.
func keepAddress(report *wire.StorageStatus, old *wire.PersistentInstance) {
	report.AddressReason = ""
	report.CompleteCopies, report.ForcedAt = old.Status.CompleteCopies, old.Status.ForcedAt
	if hasFallbacks(old) || old.Layout().HasCopies {
		report.URL, report.AddressReason = old.Status.URL, old.Status.AddressReason
	}
}
