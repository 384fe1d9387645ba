package bucket

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"hash/crc32"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
)

const crcHeader = "X-Amz-Checksum-Crc32c"

// checksums protects uploads against damage in transit. A signed header has the CRC32C of each request's body. This
// takes far less CPU time than a signature of the body, or MD5. Only stores that do not know the header get MD5.
//
// checksums learns from the responses what the store knows. A store that checks the CRC32C echoes it in its response. Another
// store refuses the header, or ignores it. Ignoring is acceptable on a safe path, where no damage is to be expected.
type checksums struct {
	safePath bool // the connection has TLS, or does not leave this host

	refused atomic.Bool // the store refuses CRC32C
	ignored atomic.Bool // the store ignores CRC32C, and the path is not safe
}

// digest has checksums in base64. "" means that one is not sent.
type digest struct{ crc, md5 string }

// digest reads the body of an upload, and returns the checksums to send with it.
func (c *checksums) digest(ctx context.Context, part *io.SectionReader) (d digest, err error) {
	crcHash := crc32.New(crc32.MakeTable(crc32.Castagnoli))
	md5Hash := md5.New()
	refused := c.refused.Load()
	needsMD5 := refused || c.ignored.Load()
	var hashes io.Writer = crcHash
	if needsMD5 {
		hashes = io.MultiWriter(crcHash, md5Hash)
	}
	body := pausingReader{ctx, rewound(part)} // lets the caller of Put slow the upload down; see WithPause
	_, err = copyAll(hashes, &sizeChecker{body: body, size: part.Size()})
	if !refused {
		d.crc = base64.StdEncoding.EncodeToString(crcHash.Sum(nil))
	}
	if needsMD5 {
		d.md5 = base64.StdEncoding.EncodeToString(md5Hash.Sum(nil))
	}
	return d, err
}

// check judges the response to an upload. echoedCRC is the CRC32C in the response, or "", and err is the request's error.
// check returns whether another attempt may succeed, and the upload's error.
func (c *checksums) check(sent digest, echoedCRC string, err error) (again bool, _ error) {
	switch {
	case hasCode(err, "BadDigest"), hasCode(err, "InvalidDigest"), hasCode(err, "XAmzContentChecksumMismatch"):
		return true, err // the store has detected damage in transit
	case err != nil && sent.crc == "": // no CRC32C was sent, so it cannot be the cause
		return false, err
	case err != nil:
		again = c.noteRefusal(err) // if the store refuses CRC32C, the next attempt sends MD5 instead
		return again, err
	case sent.crc != "" && echoedCRC != "" && echoedCRC != sent.crc:
		return true, errors.New("the store received other bytes than were sent")
	case echoedCRC == "" && sent.md5 == "" && !c.safePath:
		c.ignored.Store(true) // nothing has protected this upload, so repeat it with MD5
		return true, errors.New("the store did not confirm the checksum")
	}
	return false, nil
}

// noteRefusal reports whether an error means that the store does not know CRC32C, and remembers that.
func (c *checksums) noteRefusal(err error) bool {
	r, ok := errors.AsType[*refusal](err)
	if !ok {
		return false
	}
	aboutChecksum := r.code == "InvalidArgument" || strings.Contains(strings.ToLower(r.text), "checksum")
	refused := r.status == http.StatusNotImplemented || (r.status == http.StatusBadRequest && aboutChecksum)
	if refused {
		c.refused.Store(true)
	}
	return refused
}

// rewound returns a new reader of the same bytes, which begins at their start.
func rewound(part *io.SectionReader) *io.SectionReader { return io.NewSectionReader(part.Outer()) }
