package reststore

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/transfer/localconn"
)

const fileContent = "0123456789"

// fakeFile has only wrong bytes. It returns them once its disk answers.
type fakeFile struct{ answers chan struct{} }

func (f fakeFile) ReadAt(p []byte, _ int64) (int, error) {
	<-f.answers
	return copy(p, bytes.Repeat([]byte("x"), len(p))), nil
}

func (fakeFile) Close() error { return nil }

// servedContent is an agent that sends these bytes as those of fileContent.
type servedContent string

func (c servedContent) RoundTrip(req *http.Request) (*http.Response, error) {
	if err := req.Context().Err(); err != nil {
		return nil, err
	}

	sum, w := objects.SumOf([]byte(fileContent)), httptest.NewRecorder()
	w.Header().Set(wire.HeaderChecksum, sum.String())
	w.Header().Set("ETag", sum.ETag())
	http.ServeContent(w, req, "", time.Time{}, strings.NewReader(string(c)))
	return w.Result(), nil
}

func newFileObject(file fakeFile, agent servedContent, patience time.Duration) *fileObject {
	b := New(Config{Base: "http://agent", HTTP: &http.Client{Transport: agent}, ID: "corpus"})
	b.local = &localconn.Pool{Patience: patience}

	info := objects.Info{Key: "a", Size: int64(len(fileContent)), Sum: objects.SumOf([]byte(fileContent))}
	return &fileObject{rest: &object{b: b, info: info, end: info.Size}, file: file}
}

func TestFileObjectContinuesOverHTTPWhileItsDiskHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := fakeFile{make(chan struct{})}
		o := newFileObject(file, fileContent, localconn.DefaultPatience)
		defer o.Close()

		piece, err := o.Next(t.Context())
		close(file.answers)
		synctest.Wait()

		if err != nil || string(piece) != fileContent {
			t.Errorf("got %q and %v, want %q, also after the disk has answered", piece, err, fileContent)
		}
		if _, err := o.Next(t.Context()); err != io.EOF {
			t.Errorf("got %v, want the end", err)
		}
	})
}

func TestFileObjectEndsWithItsContextWhileItsDiskHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := fakeFile{make(chan struct{})}
		defer close(file.answers)
		o := newFileObject(file, fileContent, time.Hour)
		defer o.Close()

		ctx, cancel := context.WithCancel(t.Context())
		result := make(chan error, 1)
		go func() {
			_, err := o.Next(ctx)
			result <- err
		}()

		synctest.Wait()
		cancel()
		synctest.Wait()

		if len(result) == 0 {
			t.Fatal("got a read that goes on, want its end")
		}
		if err := <-result; !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want a canceled read", err)
		}
	})
}

func TestFileObjectVerifiesWhatItGetsOverHTTP(t *testing.T) {
	file := fakeFile{make(chan struct{})}
	close(file.answers)
	o := newFileObject(file, "012345678x", time.Hour)
	defer o.Close()

	if piece, err := o.Next(t.Context()); len(piece) > 0 || !errors.Is(err, wire.ErrCorrupt) {
		t.Errorf("got %q and %v, want no bytes and corrupt", piece, err)
	}
}
