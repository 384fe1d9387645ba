package bucket

import (
	"context"
	"io"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
)

// abortTimeout is how long a failed or cancelled Put tries to remove its parts.
const abortTimeout = 2 * time.Second

// multipart is the upload of one object in several parts.
type multipart struct {
	*s3
	key, id string
	parts   []minio.CompletePart
	creates atomic.Int32 // how often the request that creates the upload was sent
}

// run uploads all parts. Then it aborts what a failure or a repeated request has left unfinished in the store.
func (m *multipart) run(ctx context.Context, first *io.SectionReader, next nextPart) error {
	err := m.upload(ctx, first, next)
	// Clean up even if ctx has ended. Errors are ignored: the object belongs to a log segment, and the later deletion of that
	// segment removes what is left.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
	defer cancel()
	if err != nil && m.id != "" {
		_ = m.abort(ctx, m.key, m.id)
	}
	// If the response to a create request was lost, the store has an upload with an unknown id. That is possible if the request
	// was repeated, or was sent once without a result. Only a listing finds such an upload.
	creates := m.creates.Load()
	if creates > 1 || (creates == 1 && m.id == "") {
		_ = m.abortListed(ctx, m.key, func(key string) bool { return key == m.key })
	}
	return err
}

func (m *multipart) upload(ctx context.Context, part *io.SectionReader, next nextPart) error {
	err := m.call(ctx, m.create)
	crcRefused := m.checksums.noteRefusal(err)
	if crcRefused {
		err = m.call(ctx, m.create) // this time without CRC32C
	}
	if err != nil {
		return err
	}
	last := false
	for {
		if err := m.putPart(ctx, part); err != nil {
			return err
		}
		if last {
			return m.call(ctx, m.complete)
		}
		part, last, err = next()
		if err != nil {
			return err
		}
	}
}

func (m *multipart) create(ctx context.Context) (err error) {
	options := minio.PutObjectOptions{StorageClass: m.settings.StorageClass}
	if !m.checksums.refused.Load() {
		options.UserMetadata = map[string]string{"X-Amz-Checksum-Algorithm": "CRC32C"}
	}
	// minio-go repeats failed requests by itself. Each attempt gets a connection, so the trace can count them.
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { m.creates.Add(1) }})
	m.id, err = m.core.NewMultipartUpload(ctx, m.settings.Bucket, m.key, options)
	return err
}

func (m *multipart) putPart(ctx context.Context, part *io.SectionReader) error {
	done := minio.CompletePart{PartNumber: len(m.parts) + 1}
	err := m.sendChecked(ctx, part, func(ctx context.Context, body io.Reader, sums digest) (string, error) {
		options := minio.PutObjectPartOptions{Md5Base64: sums.md5, DisableContentSha256: true}
		if sums.crc != "" {
			options.CustomHeader = http.Header{crcHeader: {sums.crc}}
		}
		info, err := m.core.PutObjectPart(ctx, m.settings.Bucket, m.key, m.id, done.PartNumber, body, part.Size(), options)
		done.ETag = info.ETag
		done.ChecksumCRC32C = info.ChecksumCRC32C
		return info.ChecksumCRC32C, err
	})
	m.parts = append(m.parts, done)
	return err
}

func (m *multipart) complete(ctx context.Context) error {
	_, err := m.core.CompleteMultipartUpload(ctx, m.settings.Bucket, m.key, m.id, m.parts, minio.PutObjectOptions{})
	return err
}
