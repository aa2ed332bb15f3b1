package localfile

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"
)

const (
	// MostCopied is the size up to which an object has no file on the node, so that a link to it
	// could not be resolved.
	MostCopied = 128 << 10
	// copyStride is how many bytes are copied between two looks at the context.
	copyStride = 64 << 20
)

// Source is a file that the agent has passed.
type Source struct {
	File *os.File
	Size int64
	// Unguarded accepts a link that this program could write through, or cannot resolve.
	Unguarded bool
	// IsOriginal is true for a linked file that has no OriginalPath.
	IsOriginal bool
}

// whyNoOriginal is the reason for the copy of a linked file. Python's _storage/link.py has the same.
const whyNoOriginal = "this program cannot open the linked file by its name: " +
	"let it read the link's directory, or mount that at the agent's path"

// Place makes the path lead to the bytes of a file, for as long as that is open. The path is a link
// if it resolves to that file and cannot change it. Otherwise it is a reflink or a copy.
//
// whyCopied is empty unless a large file was copied for a reason that the user can remove.
func (p *Path) Place(ctx context.Context, from Source) (whyCopied string, err error) {
	if from.Size > MostCopied {
		var target string
		if target, whyCopied = p.linkTarget(from); target != "" {
			return "", explain(os.Symlink(target, p.Name))
		}
		if from.IsOriginal {
			whyCopied = whyNoOriginal
		}
	}

	isCloned := false
	err = p.create(func(to *os.File) error {
		isCloned = clone(to, from.File)
		if isCloned {
			return nil
		}
		return copyFile(ctx, to, from)
	})
	if isCloned {
		return "", err
	}
	return whyCopied, err
}

// Write creates the path as a file with the size bytes of r.
func (p *Path) Write(r io.Reader, size int64) error {
	return p.create(func(to *os.File) error {
		if err := makeRoom(to, size); err != nil {
			return err
		}

		_, err := io.Copy(to, r)
		return err
	})
}

func (p *Path) create(fill func(*os.File) error) error {
	file, err := os.OpenFile(p.Name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return explain(err)
	}

	err = fill(file)
	return explain(errors.Join(err, file.Close()))
}

// copyFile lets the kernel copy. That moves the source's offset, so it rewinds the source.
func copyFile(ctx context.Context, to *os.File, from Source) error {
	if err := makeRoom(to, from.Size); err != nil {
		return err
	}

	for left := from.Size; left > 0; left -= copyStride {
		if err := ctx.Err(); err != nil {
			return err
		}
		if _, err := io.CopyN(to, from.File, min(left, copyStride)); err != nil {
			return err
		}
	}

	_, err := from.File.Seek(0, io.SeekStart)
	return err
}

// makeRoom refuses a copy that would only fill the disk, which the agent may need too.
func makeRoom(file *os.File, size int64) error {
	if hasRoom(file, size) {
		return nil
	}

	RemoveLeftovers() // another worker may have been killed since this one's start
	if hasRoom(file, size) {
		return nil
	}
	return fmt.Errorf("%s needs %d bytes: %w", filepath.Base(file.Name()), size, syscall.ENOSPC)
}

// explain adds the remedy to an error of the temporary folder.
func explain(err error) error {
	const format = "cannot write to the temporary folder %s: %w; %s, or set TMPDIR to another folder"

	switch {
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return fmt.Errorf(format, os.TempDir(), err, "free some space")
	case errors.Is(err, syscall.EROFS):
		return fmt.Errorf(format, os.TempDir(), err, "make it writable")
	}
	return err
}
