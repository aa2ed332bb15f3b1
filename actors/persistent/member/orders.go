package member

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/copies"
	"github.com/framedb/framedb/internal/persistent/galera"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
)

// carryOut obeys a new order. The next step reports the result.
func (m *member) carryOut(ctx context.Context, own *copies.Member, notes galera.Notes) (report copies.Report, err error) {
	m.log.Info("the member on this node obeys an order", "action", own.Order.Action, "era", m.stored.Record.Era)
	if m.server.Running {
		m.stopped = nil
	}
	if err := m.Host.Stop(ctx, m.folder); err != nil {
		return report, err
	}
	m.running.reset()
	m.wasRunning = m.server.Running && own.Order.Action == copies.Stop

	notes.Order = own.Order.Number
	switch own.Order.Action {
	case copies.Place, copies.Adopt:
		return report, m.place(ctx, own.Order.Action, notes)
	case copies.Stop:
		return report, m.server.Dir.WriteNotes(notes)
	}

	// The notes come first, because a second start under one order could begin an era twice.
	notes.Password = cmp.Or(notes.Password, rand.Text())
	notes.Era, notes.Parameters = m.stored.Record.Era, string(m.stored.Row.Parameters.TiDB)
	notes.Version = m.Host.Version(ctx)
	if err := m.server.Dir.WriteNotes(notes); err != nil {
		return report, err
	}

	m.stopped, m.refusal = nil, ""
	if err := m.start(ctx, own, notes); err != nil {
		m.log.Warn("the member on this node could not start", "err", err)
		m.refusal = wire.AsError(err).Message
	}
	return report, nil
}

func (m *member) place(ctx context.Context, action copies.Action, notes galera.Notes) error {
	m.stopped, m.refusal = nil, ""
	defer m.pages.forget()
	if err := m.Host.Place(ctx, m.folder); err != nil {
		return err
	}

	row := m.stored.Row
	if row.Bodies != nil {
		notes.Bucket = row.Bodies.Identity
	}
	if row.Layout().Kind == wire.FilesOnMembers {
		if err := m.files.Place(row, action == copies.Adopt); err != nil {
			return err
		}
	}

	var err error
	if action == copies.Adopt {
		if row.Layout().IsBucket() {
			m.Buckets.Moves().Drain(ctx, row)
		}
		err = m.Host.Adopt(ctx, m.folder, notes.Bucket)
	} else {
		err = m.server.Dir.SetAside()
	}
	if err != nil {
		return err
	}
	return m.server.Dir.WriteNotes(notes)
}

func (m *member) start(ctx context.Context, own *copies.Member, notes galera.Notes) error {
	record, dir := &m.stored.Record, m.server.Dir

	// The disk may have been replaced since the last report.
	found, err := m.readDatabase(ctx)
	if err != nil {
		return err
	}
	isTrusted := record.Trusts(own, found)

	options := galera.Options{Node: m.Node, Era: record.Era}
	if own.Order.Action == copies.Join {
		if options.Peers, options.Donors = m.peers(notes.Version); len(options.Peers) == 0 {
			return errors.New("no other member runs")
		}
	} else if record.UUID != "" && (!isTrusted || found.Position != own.Checked) {
		return errors.New("its database has changed since it was chosen to start first")
	}

	switch {
	case isTrusted && record.UUID != "":
		options.Position = galera.GTID{UUID: found.UUID, Seqno: found.Position.Seqno}
		err = errors.Join(dir.PrepareState(options), dir.WriteTicket(galera.Ticket{Ticket: own.Ticket, Era: record.Era}))
	case own.Order.Action == copies.Join:
		err = dir.SetAside()
	case record.Origin == m.Node:
		if ticket, _ := dir.Ticket(); ticket.Ticket == "" {
			return errors.New("the database of its single copy is missing")
		}
		err = dir.PrepareState(options)
	default:
		if err = dir.SetAside(); err == nil {
			err = m.Host.Create(ctx, m.folder)
		}
	}
	if err != nil {
		return err
	}

	if err := dir.WriteCertificate(record.Certificate); err != nil {
		return err
	}

	setup := galera.Setup(notes.Password, m.passwords())
	if record.Origin == m.Node && record.UUID == "" {
		setup += galera.ConvertTables
	}
	return m.Host.Start(ctx, m.folder, m.stored.Row.StorageSpec, options, setup)
}

// peers returns the addresses of the running members, and those that may give a full copy.
// The active member comes last, because a donor takes no writes.
func (m *member) peers(own galera.Version) (addresses []string, donors []wire.NodeName) {
	record := &m.stored.Record
	for _, other := range record.Members {
		report := m.stored.Reports[other.Node]
		if other.Node == m.Node || report.State != copies.Running || report.Position.Era != record.Era {
			continue
		}

		addresses = append(addresses, report.GaleraAddress)
		switch {
		case report.Damage != "", report.Version.IsNewerThan(own):
		case other.Node == record.Active:
			donors = append(donors, other.Node)
		default:
			donors = slices.Insert(donors, 0, other.Node)
		}
	}
	return addresses, donors
}

// passwords returns those that the instance's user should have now.
func (m *member) passwords() sqlstore.Passwords {
	var own, former string
	var isChanging bool
	if secret, found := m.Store.View().Secret(m.folder.ID); found {
		own, former, isChanging = secret.Password, secret.Former, secret.Changing
	}
	return sqlstore.PasswordsOf(own, former, isChanging, m.Passwords())
}
