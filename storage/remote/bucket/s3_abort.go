package bucket

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/minio/minio-go/v7"
)

func (b *s3) AbortUploads(ctx context.Context, prefix string) error {
	err := b.abortListed(ctx, prefix, func(key string) bool { return strings.HasPrefix(key, prefix) })
	return failed(b, "abort the uploads of", prefix, err)
}

// abortListed lists the unfinished uploads with a prefix, and aborts those for which chosen(key) is true.
func (b *s3) abortListed(ctx context.Context, prefix string, chosen func(key string) bool) error {
	// A directory bucket can list only prefixes that end in a slash. If the bucket's name shows that it is one, b.listable
	// shortens the prefix to its folder.
	prefix = b.listable(prefix)
	err := b.abortPages(ctx, prefix, chosen)
	if isUnsupported(err) && folderOf(prefix) != prefix { // an alias or a gateway can hide the name of a directory bucket
		err = b.abortPages(ctx, folderOf(prefix), chosen)
	}
	if isUnsupported(err) {
		return fmt.Errorf("%w: %w", errors.ErrUnsupported, err)
	}
	return err
}

func (b *s3) abortPages(ctx context.Context, prefix string, chosen func(key string) bool) error {
	var page minio.ListMultipartUploadsResult
	for {
		afterKey, afterID := page.NextKeyMarker, page.NextUploadIDMarker
		err := b.call(ctx, func(ctx context.Context) (err error) {
			const noDelimiter, uploadsPerPage = "", 1000
			page, err = b.core.ListMultipartUploads(ctx, b.settings.Bucket, prefix, afterKey, afterID, noDelimiter, uploadsPerPage)
			return err
		})
		if isMissing(err, minio.NoSuchUpload) { // some stores say so instead of an empty list
			return nil
		}
		if err != nil {
			return err
		}
		for _, upload := range page.Uploads {
			if !chosen(upload.Key) {
				continue
			}
			if err := b.abort(ctx, upload.Key, upload.UploadID); err != nil {
				return err
			}
		}
		if !page.IsTruncated { // this was the last page
			return nil
		}
		if page.NextKeyMarker == afterKey && page.NextUploadIDMarker == afterID {
			return errors.New("the store repeats a page of its list of uploads")
		}
	}
}

func (b *s3) abort(ctx context.Context, key, id string) error {
	err := b.call(ctx, func(ctx context.Context) error { return b.core.AbortMultipartUpload(ctx, b.settings.Bucket, key, id) })
	if isMissing(err, minio.NoSuchUpload) {
		return nil
	}
	return err
}
