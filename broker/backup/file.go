package backup

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"io"
	"time"
	"unicode/utf8"
)

// A backup file has one JSON object per line: a header, one line for each znode, and a footer with the number of znodes
// and a checksum.

// Format is the number of the file format. docs/design/stored-formats.md describes it.
const Format = 1

// kind is in the first line of each backup.
const kind = "gracchus-backup"

// Summary describes a backup.
type Summary struct {
	Created time.Time
	Program string // the release that wrote the backup
	Cluster string // the cluster's id
	// Owner is the ZooKeeper user to whom the nodes belong, such as sasl:kafka. "" means that everybody
	// may change them.
	Owner         string
	Topics, Nodes int
}

func (s *Summary) count(n Node) {
	s.Nodes++
	if _, ok := parseTopicPath(n.Path); ok {
		s.Topics++
	}
}

// The lines of the file.
type (
	header struct {
		Kind    string    `json:"kind"`
		Format  int       `json:"format"`
		Created time.Time `json:"created"`
		Program string    `json:"program"`
		Cluster string    `json:"cluster"`
		Owner   string    `json:"owner,omitempty"`
	}
	// line is any line after the header. A znode has a Path. The footer has none, and sets only the embedded fields.
	line struct {
		Path    string  `json:"path,omitempty"`
		Data    *string `json:"data,omitempty"`   // missing if the node has null data
		Base64  []byte  `json:"base64,omitempty"` // instead of data, if that is not UTF-8
		Version int32   `json:"version,omitempty"`
		footer
	}
	footer struct {
		Nodes  *int   `json:"nodes,omitempty"`
		SHA256 string `json:"sha256,omitempty"` // the checksum of all earlier lines
	}
)

// write writes a backup, and counts its nodes in s. The last argument supplies the nodes: it must call add for each one, in
// the order of the paths. Of a node's Stat, only Version is stored.
func (s *Summary) write(w io.Writer, nodes func(add func(Node) error) error) error {
	buffered := bufio.NewWriterSize(w, 1<<16)
	sum := sha256.New()
	lines := json.NewEncoder(io.MultiWriter(buffered, sum))
	lines.SetEscapeHTML(false)
	h := header{
		Kind:    kind,
		Format:  Format,
		Created: s.Created.UTC().Truncate(time.Second),
		Program: s.Program,
		Cluster: s.Cluster,
		Owner:   s.Owner,
	}
	if err := lines.Encode(h); err != nil {
		return err
	}
	s.Topics = 0
	s.Nodes = 0
	err := nodes(func(n Node) error {
		s.count(n)
		l := line{Path: n.Path, Version: n.Stat.Version}
		text := string(n.Data)
		if n.Data != nil && utf8.ValidString(text) {
			l.Data = &text
		} else {
			l.Base64 = n.Data // for null data, the line has neither field
		}
		return lines.Encode(l)
	})
	if err != nil {
		return err
	}
	if err := lines.Encode(footer{&s.Nodes, hex.EncodeToString(sum.Sum(nil))}); err != nil {
		return err
	}
	return buffered.Flush()
}

// IsBackup reports whether a file begins like a backup.
func IsBackup(begin []byte) bool { return bytes.Contains(begin, []byte(`"kind":"`+kind+`"`)) }
