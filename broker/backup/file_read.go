package backup

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"unicode"

	"github.com/klauspost/compress/s2"

	"github.com/gracchus-mq/gracchus/internal/sys/progress"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// Snapshot is a backup that was read and checked.
//
// A restore must not begin before it has seen the checksum, and a pipe can be read only once. A snapshot therefore keeps
// the file in memory, compressed to about a tenth.
type Snapshot struct {
	Summary
	// A restore must not reuse epochs and ids, so Read collects the following from the nodes.
	highestEpoch int32  // the highest leader epoch or controller epoch
	idCounters   []Node // the znodes that count the producer ids and the broker ids handed out so far, sorted by path

	compressed []byte // the whole file
}

// The errors of Read about the whole file.
var (
	errNoBackup   = errors.New("this is no backup of gracchus backup")
	errCompressed = errors.New("the file is compressed: unpack it with gunzip first")
	errCutOff     = errors.New("the backup is incomplete: its end is missing")
	errChanged    = errors.New("the backup is damaged, or somebody has changed it: its checksum is wrong")
)

const (
	maxHeaderBytes = 16 << 10
	maxLineBytes   = 64 << 20 // far above the largest znode, also with JSON's escapes
)

// Read reads and checks a backup. It accepts what an editor may have done to the file: a byte order mark, UTF-16, or CRLF.
// It refuses invalid input early: after at most maxHeaderBytes if the header is wrong, and otherwise at the first invalid line.
func Read(ctx context.Context, r io.Reader) (*Snapshot, error) {
	s := &Snapshot{}
	var compressed bytes.Buffer
	compressor := s2.NewWriter(&compressed, s2.WriterConcurrency(1))
	var err error
	const unknownTotal = 0
	s.Summary, err = scan(ctx, "checking znodes", unknownTotal, io.TeeReader(r, compressor), func(n Node) error {
		s.highestEpoch = max(s.highestEpoch, epochIn(n))
		if n.Path == zkmeta.BrokerSequencePath || n.Path == zkmeta.ProducerIDBlockPath {
			s.idCounters = append(s.idCounters, n)
		}
		return nil
	})
	if err := errors.Join(err, compressor.Close()); err != nil {
		return nil, err
	}
	s.compressed = compressed.Bytes()
	return s, nil
}

// each calls visit for each node, in the order of the file. The string names the work in reports of progress.
func (s *Snapshot) each(ctx context.Context, what string, visit func(Node) error) error {
	_, err := scan(ctx, what, s.Nodes, s2.NewReader(bytes.NewReader(s.compressed)), visit)
	return err
}

// scan calls visit for each node of a file. The checksum comes last, so the nodes can be trusted only if scan returns no
// error. The parameters what and total are for reports of progress.
func scan(ctx context.Context, what string, total int, r io.Reader, visit func(Node) error) (Summary, error) {
	const nodesPerReport = 10_000
	in := bufio.NewReaderSize(text.NewReader(r), maxHeaderBytes) // the size of the buffer limits the header
	sum := sha256.New()
	s, err := readHeader(in, sum)
	if err != nil {
		return s, err
	}
	var raw []byte
	for number := 2; ; number++ { // the header was line 1
		raw, err = readLine(in, raw[:0], number)
		if err != nil {
			return s, err
		}
		var l line
		if err := json.Unmarshal(raw, &l); err != nil {
			if _, end := in.Peek(1); end == io.EOF { // the file ends in this line, or before it, without a footer
				return s, errCutOff
			}
			return s, fmt.Errorf("line %d of the backup is damaged: %w", number, err)
		}
		if l.Path == "" { // the footer
			if l.SHA256 != hex.EncodeToString(sum.Sum(nil)) || l.Nodes == nil || *l.Nodes != s.Nodes {
				return s, errChanged
			}
			return s, checkEnd(in)
		}
		addToChecksum(sum, raw)
		if err := zkproto.CheckPath(l.Path); err != nil {
			return s, fmt.Errorf("line %d of the backup: %w", number, err)
		}
		n := Node{Path: l.Path, Data: l.Base64, Stat: session.Stat{Version: l.Version}}
		if l.Data != nil {
			n.Data = []byte(*l.Data)
		}
		if err := visit(n); err != nil {
			return s, err
		}
		s.count(n)
		if s.Nodes%nodesPerReport == 0 {
			progress.Report(ctx, progress.Step{What: what, Done: s.Nodes, Total: total})
		}
	}
}

// readHeader reads the first line, and adds it to the checksum.
func readHeader(in *bufio.Reader, sum hash.Hash) (Summary, error) {
	if begin, _ := in.Peek(2); bytes.Equal(begin, []byte{0x1f, 0x8b}) { // the magic number of gzip
		return Summary{}, errCompressed
	}
	first, err := in.ReadSlice('\n')
	switch {
	case err == io.EOF && len(first) < len(kind): // the file is empty or nearly so, and the message should say that
		return Summary{}, fmt.Errorf("%w: it has only %d bytes", errNoBackup, len(first))
	case err == io.EOF, err == bufio.ErrBufferFull: // the line has no end; the JSON parser below decides whether it is a header
	case err != nil:
		return Summary{}, fmt.Errorf("read the backup: %w", err)
	}
	var h header
	if err := json.Unmarshal(first, &h); err != nil || h.Kind != kind {
		return Summary{}, errNoBackup
	}
	if h.Format != Format {
		return Summary{}, fmt.Errorf("the backup has format %d, and this release reads format %d: use Gracchus %s, "+
			"which wrote it, or a later one", h.Format, Format, h.Program)
	}
	addToChecksum(sum, first)
	return Summary{Created: h.Created, Program: h.Program, Cluster: h.Cluster, Owner: h.Owner}, nil
}

// readLine appends the next line to raw. At the end of the file, it appends nothing.
func readLine(in *bufio.Reader, raw []byte, number int) ([]byte, error) {
	for {
		part, err := in.ReadSlice('\n')
		raw = append(raw, part...)
		switch {
		case len(raw) > maxLineBytes:
			return nil, fmt.Errorf("line %d of the backup is damaged: it has more than %d MiB", number, maxLineBytes>>20)
		case err == nil || err == io.EOF:
			return raw, nil
		case err != bufio.ErrBufferFull:
			return nil, fmt.Errorf("read the backup: %w", err)
		}
	}
}

// checkEnd makes sure that only white space follows the last line.
func checkEnd(in *bufio.Reader) error {
	for {
		r, _, err := in.ReadRune()
		switch {
		case err == io.EOF:
			return nil
		case err != nil:
			return fmt.Errorf("read the backup: %w", err)
		case !unicode.IsSpace(r):
			return errors.New("the backup goes on after its end: two files were probably joined")
		}
	}
}

// addToChecksum adds a line to the checksum. It counts every line ending as "\n", which write uses, so that a change to CRLF keeps
// the checksum valid.
func addToChecksum(sum hash.Hash, raw []byte) {
	raw = bytes.TrimSuffix(raw, []byte("\n"))
	sum.Write(bytes.TrimSuffix(raw, []byte("\r")))
	sum.Write([]byte("\n"))
}
