package bucket

import (
	"context"
	"io"

	"github.com/minio/minio-go/v7"
)

// This file uploads objects to S3: a small one with a single request, and a large one as a multipart upload. Each request has a
// CRC32C of its body, or an MD5 if the store does not support that. The costlier SHA-256 of the body is therefore disabled.

func (b *s3) Put(ctx context.Context, key string, body io.Reader, size int64) error {
	next := split(body, size, b.settings.PartBytes)
	first, isOnlyPart, err := next()
	switch {
	case err != nil: // returned below
	case isOnlyPart:
		err = b.putWhole(ctx, key, first)
	default:
		upload := &multipart{s3: b, key: key}
		err = upload.run(ctx, first, next)
	}
	return failed(b, "upload", key, err)
}

// sendChecked uploads a part with its checksum, through the function send. It tries again only after a problem with the checksum,
// and only a limited number of times. The function send returns the CRC32C from the store's response, or "".
func (b *s3) sendChecked(
	ctx context.Context, part *io.SectionReader, send func(context.Context, io.Reader, digest) (string, error),
) error {
	for attempt := 1; ; attempt++ {
		if err := waitForRate(ctx, part.Size()); err != nil {
			return err
		}
		sums, err := b.checksums.digest(ctx, part)
		if err != nil {
			return err
		}
		var storeCRC string
		err = b.call(ctx, func(ctx context.Context) (err error) {
			body := rewound(part)
			storeCRC, err = send(withSection(ctx, body), body, sums) // withSection lets the connection use sendfile(2)
			return err
		})
		again, err := b.checksums.check(sums, storeCRC, err)
		if !again || attempt == attempts {
			return err
		}
	}
}

func (b *s3) putWhole(ctx context.Context, key string, whole *io.SectionReader) error {
	return b.sendChecked(ctx, whole, func(ctx context.Context, body io.Reader, sums digest) (string, error) {
		options := minio.PutObjectOptions{StorageClass: b.settings.StorageClass, DisableContentSha256: true}
		if sums.crc != "" {
			options.UserMetadata = map[string]string{crcHeader: sums.crc}
		}
		info, err := b.core.PutObject(ctx, b.settings.Bucket, key, body, whole.Size(), sums.md5, "", options)
		return info.ChecksumCRC32C, err
	})
}
