package fullcopy

import "github.com/framedb/framedb/client/wire"

// Note holds what Redis does not say about a member. Agents keep it in the member, so that all of them know it.
type Note struct {
	// Sent is the member's Sent from before its promotion. The next two fields count only while that is unchanged.
	Sent string `json:"sent"`
	// While the member's log ends in the history Unconfirmed, it has no acknowledged write after Stake.
	Unconfirmed string   `json:"unconfirmed,omitzero"`
	Stake       Position `json:"stake,omitzero"`
	// Lineage is that of the member's log.
	Lineage Lineage `json:"lineage,omitzero"`
}

// Member is what a Redis says about itself.
type Member struct {
	Addr wire.Endpoint
	// Follows is the master of a replica, and zero for a master.
	Follows wire.Endpoint
	// End is the end of the member's log. Its offset is 0 if the member has copied nothing since its start.
	End Position
	// Fork is where the history of End has left the previous one, or zero.
	Fork Position
	// Sent changes whenever the member sends data to a replica. It is empty if Redis does not count that.
	Sent string
	// Note must have been read before the other fields.
	Note Note
}

// IsMaster reports whether the member acts as a master.
func (m *Member) IsMaster() bool { return m.Follows == wire.Endpoint{} }

// NextNote returns the note that the member should have now.
func (m *Member) NextNote(known Lineage) Note {
	note := Note{Sent: m.Sent}
	if stake, isShorter := m.notedStake(); isShorter {
		note.Unconfirmed, note.Stake = m.End.ID, stake
	} else if m.IsMaster() {
		note.Sent = ""
	}

	note.Lineage = Lineage{}
	path := known.path(m.End)
	for _, p := range path[:len(path)-1] {
		note.Lineage[p.ID] = known[p.ID]
	}
	return note
}

// GivenUp returns the note with which the member counts as empty.
func (m *Member) GivenUp() Note { return Note{Sent: m.Sent, Unconfirmed: m.End.ID} }

// notedStake returns the member's stake if its note shows that this lies before End. A master that has
// had no replica has acknowledged nothing. That remains true when it is demoted, and promoted again.
func (m *Member) notedStake() (stake Position, isShorter bool) {
	switch {
	case m.Sent == "" || m.Sent != m.Note.Sent:
		return Position{}, false
	case m.Note.Unconfirmed == m.End.ID:
		return m.Note.Stake, true
	case !m.IsMaster() || m.Fork.ID == "":
		return Position{}, false
	case m.Note.Unconfirmed == m.Fork.ID:
		return m.Note.Stake, true
	}
	return m.Fork, true
}

// stake returns the end of the part of the log that may have acknowledged writes.
func (m *Member) stake() Position {
	if stake, isShorter := m.notedStake(); isShorter {
		return stake
	}
	return m.End
}
