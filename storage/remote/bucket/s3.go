package bucket

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
)

// s3 is a bucket of a store with the API of S3. minio-go signs and repeats the requests.
type s3 struct {
	settings  remoteconfig.S3
	core      *minio.Core
	transport *http.Transport
	keys      *credentialsCache
	checksums checksums
}

func (b *s3) String() string { return "s3://" + b.settings.Bucket }

func (b *s3) Close() { b.transport.CloseIdleConnections() }

// call runs one call of the API with fresh credentials, within the call time-out.
func (b *s3) call(ctx context.Context, request func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	return b.callAndKeep(ctx, cancel, request)
}

// callAndKeep is like the method call, but does not cancel ctx when it returns, so that the caller can go on reading the response.
// The parameter cancel is the cancel function of ctx. It is called only if the time-out expires.
func (b *s3) callAndKeep(ctx context.Context, cancel context.CancelCauseFunc, request func(context.Context) error) error {
	stop := cancelAfter(b.settings.CallTimeout, "s3.api.call.timeout", cancel)
	defer stop()
	err := b.keys.refresh(ctx)
	if err == nil {
		err = request(ctx)
		err = b.explain(err)
	}
	return withCause(ctx, err)
}

// cancelAfter calls cancel after the time-out, unless stop is called first. The error names the setting that the time-out
// comes from. A timeout of 0 means none.
func cancelAfter(timeout time.Duration, setting string, cancel context.CancelCauseFunc) (stop func() bool) {
	if timeout <= 0 {
		return func() bool { return false }
	}
	return time.AfterFunc(timeout, func() {
		cancel(fmt.Errorf("the store did not answer within %v (%s)", timeout, setting))
	}).Stop
}

// withCause replaces an error with the reason why the context has ended, if it has.
func withCause(ctx context.Context, err error) error {
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// GetRange returns length bytes of an object from a position on. A length of −1 means all bytes up to the end.
func (b *s3) GetRange(ctx context.Context, key string, position, length int64) (io.ReadCloser, error) {
	if err := checkRange(position, length); err != nil {
		return nil, failed(b, "read", key, err)
	}
	var options minio.GetObjectOptions
	if length >= 0 {
		last := position + max(length, 1) - 1 // an HTTP range includes its last byte, and cannot be empty
		options.Set("Range", fmt.Sprintf("bytes=%d-%d", position, last))
	} else if position > 0 {
		options.Set("Range", fmt.Sprintf("bytes=%d-", position))
	}
	ctx, cancel := context.WithCancelCause(ctx)
	d := &download{ctx: ctx, url: objectURL(b, key)}
	err := b.callAndKeep(ctx, cancel, func(ctx context.Context) error {
		body, info, header, err := b.core.GetObject(withDownload(ctx), b.settings.Bucket, key, options)
		if err != nil {
			return err
		}
		d.left, err = responseLength(header.Get("Content-Range"), info.Size, position, length)
		if err != nil {
			closeErr := body.Close()
			return errors.Join(err, closeErr)
		}
		d.body = body
		d.close = func() error {
			defer cancel(nil)
			return body.Close()
		}
		return nil
	})
	if isMissing(err, minio.NoSuchKey) {
		err = ErrNotFound
	}
	if err != nil {
		cancel(nil)
		return nil, failed(b, "read", key, err)
	}
	return d, nil
}

// responseLength checks that a response begins with the requested range. It returns the length of that range, or −1 if the length
// is not known before the body ends. contentRange and contentLength are the response's headers. A response without
// Content-Range has the whole object, and contentLength is negative if that object's size is unknown.
func responseLength(contentRange string, contentLength, position, length int64) (int64, error) {
	switch {
	case contentRange == "" && position > 0:
		return 0, errors.New("the store or a proxy ignores the header Range")
	case contentRange == "" && contentLength < 0:
		return length, nil
	case contentRange == "":
		return rangeLength(contentLength, position, length)
	}
	var first, last, size int64
	_, err := fmt.Sscanf(contentRange, "bytes %d-%d/%d", &first, &last, &size)
	if err == nil && first == position && size >= 0 {
		length, err = rangeLength(size, position, length) // the length of the range in an object of this size
		if err != nil {
			return length, err
		}
		if coversRange := last >= position+length-1; coversRange {
			return length, nil
		}
	}
	return 0, fmt.Errorf("the store sent the range %.80q for %d bytes at %d", contentRange, length, position)
}

func (b *s3) Delete(ctx context.Context, keys ...string) error {
	for _, key := range keys {
		err := b.call(ctx, func(ctx context.Context) error {
			return b.core.RemoveObject(ctx, b.settings.Bucket, key, minio.RemoveObjectOptions{})
		})
		if err != nil && !isMissing(err, minio.NoSuchKey) {
			return failed(b, "delete", key, err)
		}
	}
	return nil
}

// listable returns the longest beginning of a prefix that the bucket can list. Amazon's directory buckets accept only
// prefixes that end with a slash.
func (b *s3) listable(prefix string) string {
	if isDirectoryBucket(b.settings.Bucket) {
		return folderOf(prefix)
	}
	return prefix
}

func folderOf(prefix string) string { return prefix[:strings.LastIndexByte(prefix, '/')+1] }

func (b *s3) List(ctx context.Context, prefix string) iter.Seq2[Object, error] {
	return func(yield func(Object, error) bool) {
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		// minio.Core's call for one page takes no context, so this uses ListObjectsIter, which fetches the pages by itself. Any
		// step of that iterator may send a request. iter.Pull runs one step at a time, each with fresh credentials and its own time-out.
		options := minio.ListObjectsOptions{Prefix: b.listable(prefix), Recursive: true, FetchOwner: new(false)}
		next, stop := iter.Pull(b.core.ListObjectsIter(ctx, b.settings.Bucket, options))
		defer stop()
		for {
			var info minio.ObjectInfo
			var more bool
			err := b.callAndKeep(ctx, cancel, func(ctx context.Context) error {
				info, more = next()
				if !more {
					return ctx.Err() // minio-go ends a cancelled listing as if it were complete
				}
				return info.Err
			})
			if err != nil {
				yield(Object{}, failed(b, "list", prefix, err))
				return
			}
			if !more {
				return
			}
			if !strings.HasPrefix(info.Key, prefix) { // listable may have shortened the prefix
				continue
			}
			if !yield(Object{Key: info.Key, Size: info.Size, Modified: info.LastModified}, nil) {
				return
			}
		}
	}
}
