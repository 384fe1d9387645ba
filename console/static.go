package console

import (
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"net/http"
	"path"
)

// content has the files for browsers.
//
//go:embed static
var content embed.FS

var contentTypes = map[string]string{
	".css": "text/css; charset=utf-8",
	".js":  "text/javascript; charset=utf-8",
	".svg": "image/svg+xml",
}

// files are the files in static/ by name.
type files map[string]file

type file struct {
	content []byte
	version string // the beginning of the content's hash, for the file's URL
}

func readFiles() files {
	all := files{}
	entries, err := content.ReadDir("static")
	if err != nil {
		panic(err) // the directory is in the binary
	}
	for _, e := range entries {
		b, err := content.ReadFile("static/" + e.Name())
		if err != nil {
			panic(err)
		}
		sum := sha256.Sum256(b)
		all[e.Name()] = file{content: b, version: hex.EncodeToString(sum[:6])}
	}
	return all
}

// address returns the URL of a file. The URL changes with the content, so that browsers can cache the file for ever.
func (f files) address(name string) string { return "/static/" + name + "?v=" + f[name].version }

func (f files) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("file")
	one, ok := f[name]
	if !ok {
		http.Error(w, "There is no such file.", http.StatusNotFound)
		return
	}
	w.Header().Set("Content-Type", contentTypes[path.Ext(name)])
	// Allow caching for a year, but only under the URL of this content. A page from another release may ask for another version.
	if r.URL.Query().Get("v") == one.version {
		w.Header().Set("Cache-Control", "public, max-age=31536000, immutable")
	}
	_, _ = w.Write(one.content) // only fails if the browser has gone
}
