package httpapi

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"io/fs"
	"mime"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
)

// pageFiles holds the web page at /. There is no build step.
//
//go:embed page
var pageFiles embed.FS

// pagePolicy lets the page load its own files and nothing else. Scripts cannot
// turn text into markup: names, keys and metadata are untrusted.
const pagePolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' blob:; media-src blob:; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

// pageFile is a file of the page with its header values.
type pageFile struct {
	contentType, etag string
	body, gzipped     []byte
}

// scriptPadding matches the indentation of scripts, and comments that fill a line. They would be an eighth of
// the download. Line numbers stay the same without them. No string of a script may span lines.
var scriptPadding = regexp.MustCompile(`(?m)^\t*(//.*)?`)

// pageIndex maps paths below / to files. The path of index.html is empty.
var pageIndex = sync.OnceValue(func() map[string]pageFile {
	files := map[string]pageFile{}
	err := fs.WalkDir(pageFiles, "page", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		body, err := pageFiles.ReadFile(name)
		if path.Ext(name) == ".js" {
			body = scriptPadding.ReplaceAll(body, nil)
		}
		sum := sha256.Sum256(body)
		files[strings.TrimSuffix(name, "page/index.html")] = pageFile{mime.TypeByExtension(path.Ext(name)), `"` + hex.EncodeToString(sum[:8]) + `"`, body, gzipped(body)}
		return err
	})
	if err != nil {
		panic(err) // reading embedded files cannot fail
	}
	return files
})

func gzipped(data []byte) []byte {
	var out bytes.Buffer // writing to it cannot fail
	w := gzip.NewWriter(&out)
	w.Write(data)
	w.Close()
	return out.Bytes()
}

// acceptsGzip reports whether r names gzip without a weight, as browsers do.
func acceptsGzip(r *http.Request) bool {
	return slices.Contains(strings.Split(strings.ReplaceAll(r.Header.Get("Accept-Encoding"), " ", ""), ","), "gzip")
}

// noRoute handles unmatched requests. It serves the page's files, and the page itself to
// browsers. Everything else gets 404.
func (s *Server) noRoute(c *gin.Context) (web.Reply, error) {
	if c.Request.Method != http.MethodGet && c.Request.Method != http.MethodHead {
		return noRoute(c)
	}
	name := strings.TrimPrefix(c.Request.URL.Path, "/")
	file, found := pageIndex()[name]
	if !found || name == "" && !wantsPage(c.Request) {
		return noRoute(c)
	}
	return file.send(c)
}

// wantsPage reports whether r accepts HTML explicitly, as browsers do. Programs accept
// */* or JSON.
func wantsPage(r *http.Request) bool {
	return strings.Contains(r.Header.Get("Accept"), "text/html")
}

func (f pageFile) send(c *gin.Context) (web.Reply, error) {
	h := c.Writer.Header()
	h.Set("Content-Security-Policy", pagePolicy)
	h.Set("Referrer-Policy", "no-referrer")
	if c.GetHeader("Sec-Fetch-Site") != "" { // HTTPS or localhost; elsewhere browsers ignore the header and log an error
		h.Set("Cross-Origin-Opener-Policy", "same-origin")
	}
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Cache-Control", "no-cache") // browsers ask each time, and get 304
	h.Set("Vary", "Accept, Accept-Encoding")

	isGzipped := acceptsGzip(c.Request)
	if isGzipped {
		f.etag, f.body = "W/"+f.etag, f.gzipped
	}
	h.Set("ETag", f.etag)
	if c.Request.Header.Get("If-None-Match") == f.etag {
		return web.EmptyReply(c, http.StatusNotModified)
	}

	if isGzipped {
		h.Set("Content-Encoding", "gzip")
	}
	return web.Reply{Status: http.StatusOK, ContentType: f.contentType, Raw: f.body}, nil // overrides gin's preset 404
}

func noRoute(c *gin.Context) (web.Reply, error) {
	return web.Reply{}, wire.Errorf(wire.CodeNotFound, "there is no route %s: see /openapi.json", web.Clip(c.Request.URL.Path))
}

func noMethod(c *gin.Context) (web.Reply, error) {
	if u := c.Request.URL; c.Request.Method == http.MethodPut && strings.HasPrefix(u.Path, "/v1/frames/") && strings.Contains(u.RawQuery, "/") {
		return web.Reply{}, wire.Errorf(wire.CodeMethod, "the path ends at the first \"?\" of the frame's key: write each as %%3F")
	}
	return web.Reply{}, wire.Errorf(wire.CodeMethod, "%s is not allowed here: use %s", web.Clip(c.Request.Method), c.Writer.Header().Get("Allow"))
}
