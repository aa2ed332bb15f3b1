package manifest

import (
	"context"
	"errors"
	"fmt"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
)

// recordURL returns the URL of the recording's own stream, or "".
func (in *ingestion) recordURL() string {
	if in.Record == nil {
		return ""
	}
	return in.Record.URL
}

func (in *ingestion) setRecordURL(url string) {
	in.Record = new(*in.Record)
	in.Record.URL = url
}

// takeRecordURL takes the third line of a camera's file, which may be empty.
func (in *ingestion) takeRecordURL(url string) error {
	if url == "" {
		return nil
	}
	if in.Record == nil {
		return errors.New("its third line is the URL of a recording: add record, or remove that line")
	}

	address, err := (&wire.IngestRecord{URL: url}).Address()
	if err != nil {
		return err
	}
	if in.Record.URL != "" && in.Record.URL != address.String() {
		return fmt.Errorf("its third line names %s: give that as record.url, or omit that field", address)
	}
	in.setRecordURL(url)
	return nil
}

// compareRecordURL masks the URL of a recording if the agent has it already.
func (in *ingestion) compareRecordURL(ctx context.Context, c *client.Client, old *ingestion) error {
	address, err := (&wire.IngestRecord{URL: in.recordURL()}).Address()
	if err != nil || address.IsMasked() || address.String() != old.recordURL() { // the plan reports errors
		return nil
	}

	same, err := c.HasRecordURL(ctx, in.Source, in.Record.URL)
	if same {
		in.setRecordURL(old.Record.URL)
	}
	if errors.Is(err, wire.ErrForbidden) {
		return nil
	}
	return err
}

// checkRecordURL reports whether the URL of a recording can be set, given the source's current settings.
func (p *planner) checkRecordURL(e entry, in, old ingestion) bool {
	address, err := (&wire.IngestRecord{URL: in.recordURL()}).Address()
	if err != nil || !address.IsMasked() || address.String() == old.recordURL() {
		return true
	}
	return p.check(e, invalid("record.url", "%s stands for a stored URL, but the source has none for that host: write the whole URL on the third line of its camera_file", address))
}

// hideRecordURL shortens the URL of the wanted recording, which may be nil.
func hideRecordURL(values []Value, wanted *wire.IngestRecord) {
	for i, v := range values {
		if v.Field != "record.url" || wanted == nil || wanted.URL == "" {
			continue
		}

		values[i].New = hidden
		if address, err := wanted.Address(); err == nil {
			values[i].New = address.String()
		}
	}
}
