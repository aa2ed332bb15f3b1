package filerun

import (
	"bytes"
	"context"
	"io"
	"os"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

var errDataTooLarge = wire.Errorf(wire.CodeTooLarge, "it is larger than %d MiB, which is the limit for one frame: split it", wire.MaxFrame>>20)

// data sends an input as it is, as one frame.
func (f *feeder) data(ctx context.Context, in ingestInput) error {
	data, err := readData(ctx, in, f.opts.Stdin)
	if err != nil {
		return err
	}

	frame := ingest.Frame{
		Sizes: []ingest.Size{{Name: ingest.DataSize, Data: data}},
		Meta:  fileMeta{File: in.name, Frame: new(int64)}.String(),
	}
	if err := frame.Check(f.opts.Source); err != nil { // a very long name fails only its own file
		return err
	}

	f.ledger.identify(objects.SumOf(data))
	return f.send(frame)
}

// readData returns the whole content of an input.
func readData(ctx context.Context, in ingestInput, stdin io.Reader) ([]byte, error) {
	if in.stamp.size > wire.MaxFrame {
		return nil, errDataTooLarge
	}

	from, err := openData(ctx, in, stdin)
	if err != nil {
		return nil, err
	}
	defer from.Close()

	b := bytes.NewBuffer(make([]byte, 0, in.stamp.size+bytes.MinRead))
	if _, err := b.ReadFrom(io.LimitReader(from, wire.MaxFrame+1)); err != nil {
		return nil, err
	}
	if b.Len() > wire.MaxFrame {
		return nil, errDataTooLarge
	}
	return b.Bytes(), nil
}

func openData(ctx context.Context, in ingestInput, stdin io.Reader) (io.ReadCloser, error) {
	if in.path == "-" {
		return io.NopCloser(stdin), nil
	}
	if in.object == nil {
		return os.Open(in.path)
	}

	from, err := in.object.store.Get(ctx, in.object.key, objects.GetOptions{})
	if err != nil {
		return nil, objectError(err)
	}
	return from, nil
}
