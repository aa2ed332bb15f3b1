package bodies

import "context"

// Attachment makes the database that package sqlstore opens a bucket's. It travels in the context
// of that call, because only the agent may do so, and sqlstore is a public package.
type Attachment struct {
	Bucket Bucket
	// Catalog is set when the database is open.
	Catalog Catalog

	// Bare opens the database as it is: nothing is checked or created, and only Tables may be used.
	Bare   bool
	Tables Tables
}

type attachmentKey struct{}

// Attach returns the context for opening a database. a may be nil.
func Attach(ctx context.Context, a *Attachment) context.Context {
	return context.WithValue(ctx, attachmentKey{}, a)
}

// AttachmentOf returns what Attach has added to ctx, or nil.
func AttachmentOf(ctx context.Context) *Attachment {
	a, _ := ctx.Value(attachmentKey{}).(*Attachment)
	return a
}
