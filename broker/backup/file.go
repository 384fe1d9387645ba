package backup

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/gracchus-mq/gracchus/internal/java/properties"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// Format is the number of the file format. docs/design/stored-formats.md describes it.
const Format = 1

// kind is in the first line of each backup.
const kind = "gracchus-backup"

// Snapshot is the content of a backup.
type Snapshot struct {
	Created time.Time
	Program string // the release that wrote the backup
	Cluster string // the cluster's id
	// Owner is the ZooKeeper user to whom the nodes belong, such as sasl:kafka. "" means that everybody
	// may change them.
	Owner string
	Nodes []Node // sorted by path. Of Stat, only Version is stored.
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
	line struct {
		Path    string  `json:"path,omitempty"`
		Data    *string `json:"data,omitempty"`   // missing if the node has null data
		Base64  []byte  `json:"base64,omitempty"` // instead of data, if that is not UTF-8
		Version int32   `json:"version,omitempty"`
		footer
	}
	footer struct {
		Nodes  *int   `json:"nodes,omitempty"`
		SHA256 string `json:"sha256,omitempty"` // of all lines before
	}
)

// Write writes the backup in lines of JSON.
func (s *Snapshot) Write(w io.Writer) error {
	buffered := bufio.NewWriterSize(w, 1<<16)
	sum := sha256.New()
	lines := json.NewEncoder(io.MultiWriter(buffered, sum))
	lines.SetEscapeHTML(false)
	if err := lines.Encode(header{kind, Format, s.Created.UTC().Truncate(time.Second), s.Program, s.Cluster, s.Owner}); err != nil {
		return err
	}
	for _, n := range s.Nodes {
		l := line{Path: n.Path, Version: n.Stat.Version}
		if text := string(n.Data); n.Data != nil && (len(n.Data) == 0 || utf8.ValidString(text)) {
			l.Data = &text
		} else {
			l.Base64 = n.Data
		}
		if err := lines.Encode(l); err != nil {
			return err
		}
	}
	count := len(s.Nodes)
	if err := lines.Encode(footer{&count, hex.EncodeToString(sum.Sum(nil))}); err != nil {
		return err
	}
	return buffered.Flush()
}

// The errors of Parse about the whole file.
var (
	errNoBackup   = errors.New("this is no backup of gracchus backup")
	errCompressed = errors.New("the file is compressed: unpack it with gunzip first")
	errCutOff     = errors.New("the backup is incomplete: its end is missing")
	errChanged    = errors.New("the backup is damaged, or somebody has changed it: its checksum is wrong")
)

// IsBackup reports whether a file begins like a backup.
func IsBackup(begin []byte) bool { return bytes.Contains(begin, []byte(`"kind":"`+kind+`"`)) }

// Limits of Read.
const (
	maxHeaderBytes = 16 << 10
	maxLineBytes   = 64 << 20 // far above the largest znode, also with JSON's escapes
)

// Read returns the bytes of a backup, for Parse. It refuses other input early: after maxHeaderBytes if that is no
// backup, and at the first line that cannot belong to one.
func Read(r io.Reader) ([]byte, error) {
	in := bufio.NewReaderSize(r, maxHeaderBytes)
	begin, err := in.Peek(maxHeaderBytes)
	if err != nil && err != io.EOF {
		return nil, err
	}
	// Without its zero bytes, ASCII in UTF-16 is ASCII again.
	first, _, _ := bytes.Cut(bytes.ReplaceAll(begin, []byte{0}, nil), []byte("\n"))
	if err == nil && !bytes.Contains(first, []byte(`"`+kind+`"`)) {
		if isGzip(begin) {
			return nil, errCompressed
		}
		return nil, errNoBackup
	}
	isUTF16 := bytes.IndexByte(begin[:min(len(begin), 4)], 0) >= 0
	var data []byte
	for number, start := 1, 0; ; {
		part, err := in.ReadSlice('\n')
		data = append(data, part...)
		switch line := data[start:]; {
		case len(line) > maxLineBytes:
			return nil, fmt.Errorf("line %d of the backup is damaged: it has more than %d MiB", number, maxLineBytes>>20)
		case err == bufio.ErrBufferFull:
			continue
		case err == io.EOF:
			return data, nil
		case err != nil:
			return nil, err
		case number > 1 && !isUTF16 && len(bytes.TrimSpace(line)) > 0 && !json.Valid(line):
			_, err := Parse(append(data, '}')) // it names the first mistake; the added byte says that the file goes on
			return nil, err
		}
		number, start = number+1, len(data)
	}
}

func isGzip(begin []byte) bool { return bytes.HasPrefix(begin, []byte{0x1f, 0x8b}) }

// Parse reads a backup. Editors may have added a byte order mark, stored it in UTF-16 or changed the
// ends of its lines.
func Parse(data []byte) (*Snapshot, error) {
	if isGzip(data) {
		return nil, errCompressed
	}
	text, err := properties.Text(data)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errNoBackup, err)
	}
	first, rest, _ := strings.Cut(text, "\n")
	var h header
	if err := json.Unmarshal([]byte(first), &h); err != nil || h.Kind != kind {
		if len(text) < len(kind) {
			return nil, fmt.Errorf("%w: it has only %d bytes", errNoBackup, len(data))
		}
		return nil, errNoBackup
	}
	if h.Format != Format {
		return nil, fmt.Errorf("the backup has format %d, and this release reads format %d: use Gracchus %s, which wrote it, or a later one", h.Format, Format, h.Program)
	}
	s := &Snapshot{Created: h.Created, Program: h.Program, Cluster: h.Cluster, Owner: h.Owner}
	sum := sha256.New()
	add(sum, first)
	for number := 2; ; number++ {
		var text string
		text, rest, _ = strings.Cut(rest, "\n")
		var l line
		if err := json.Unmarshal([]byte(text), &l); err != nil {
			if rest == "" {
				return nil, errCutOff
			}
			return nil, fmt.Errorf("line %d of the backup is damaged: %w", number, err)
		}
		if l.Path == "" {
			switch {
			case l.SHA256 != hex.EncodeToString(sum.Sum(nil)) || l.Nodes == nil || *l.Nodes != len(s.Nodes):
				return nil, errChanged
			case strings.TrimSpace(rest) != "":
				return nil, errors.New("the backup goes on after its end: two files were probably joined")
			}
			return s, nil
		}
		add(sum, text)
		if err := zkproto.CheckPath(l.Path); err != nil {
			return nil, fmt.Errorf("line %d of the backup: %w", number, err)
		}
		n := Node{Path: l.Path, Data: l.Base64, Stat: session.Stat{Version: l.Version}}
		if l.Data != nil {
			n.Data = []byte(*l.Data)
		}
		s.Nodes = append(s.Nodes, n)
	}
}

// add adds a line as it was written.
func add(sum hash.Hash, text string) { io.WriteString(sum, strings.TrimSuffix(text, "\r")+"\n") }
