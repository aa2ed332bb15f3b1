package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/disk/atomicfile"
)

// fileServer is the limit for a store on disk. It syncs each file and its folder, reads by sendfile,
// and has neither checksums nor metadata.
type fileServer struct{ dir string }

func (s fileServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	path := filepath.Join(s.dir, filepath.Base(r.URL.Path))

	var err error
	switch r.Method {
	case http.MethodPut:
		err = s.write(path, r.Body)
	case http.MethodDelete:
		err = os.Remove(path)
	default:
		w.Header().Set("Content-Type", "application/octet-stream")
		http.ServeFile(w, r, path)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

func (s fileServer) write(path string, body io.Reader) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}

	_, err = io.Copy(file, body)
	return errors.Join(err, file.Sync(), file.Close(), atomicfile.SyncDir(s.dir))
}

// fileServerWay runs the server in this process.
func (b *bench) fileServerWay() *objectWay {
	server := httptest.NewServer(fileServer{b.tempDir()})
	web := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: manyClients}}
	b.cleanup(func() error {
		server.Close()
		return nil
	})

	do := func(method, key string, body []byte, part *objects.Range, answer []byte) error {
		req, err := http.NewRequestWithContext(b.ctx, method, server.URL+"/"+url.PathEscape(key), bytes.NewReader(body))
		if err != nil {
			return err
		}
		if part != nil {
			req.Header.Set("Range", rangeHeader(part))
		}

		res, err := web.Do(req)
		if err != nil {
			return err
		}
		if err := readExactly(res.Body, answer); err != nil {
			return fmt.Errorf("the file server answers %s: %w", res.Status, err)
		}
		return nil
	}

	return objectCalls{
		put: func(key string, data []byte) error { return do(http.MethodPut, key, data, nil, nil) },
		get: func(key string, part *objects.Range, buffer []byte) error {
			return do(http.MethodGet, key, nil, part, buffer)
		},
		delete: func(key string) error { return do(http.MethodDelete, key, nil, nil, nil) },
	}.way("plain files", nil)
}
