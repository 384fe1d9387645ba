// Package bucket stores objects by key, in S3 or in a folder. It accesses S3 with the client library minio-go.
//
// A directory bucket is a bucket of Amazon's S3 Express. Its name has the form NAME--ZONE--x-s3, it has hosts of its own, and its
// requests are signed with the keys of a session. The context of an upload can slow it down: see [WithPause] and [WithRate].
package bucket

import (
	"context"
	"errors"
	"io"
	"iter"
	"time"
)

var (
	// ErrNotFound means that the bucket has no object with the key.
	ErrNotFound = errors.New("the object is missing")
	// ErrNoBucket means that the whole bucket or folder is missing. It says nothing about the objects.
	ErrNoBucket = errors.New("the bucket does not exist")
	// ErrSource means that Put cannot read its body. The store is not at fault.
	ErrSource = errors.New("cannot read the data to upload")
	// ErrDenied means that the store refuses the credentials, or that they lack a permission.
	ErrDenied = errors.New("the store denies access")
	// ErrArchived means that an object exists, but that its storage class allows no reads.
	ErrArchived = errors.New("the object is archived")
	// ErrTooShort means that an object ends before the requested range does.
	ErrTooShort = errors.New("the object is too short")
)

// Bucket is a store of objects. Any goroutine may call its methods. A call ends with its context, and fails if the
// store makes no progress for a while. Errors name the key and the cause, and never contain a secret.
type Bucket interface {
	// Put stores an object. It appears whole or not at all, and is durable when Put returns. size is −1 if it is
	// unknown. If body is an *io.SectionReader, it is sent without being copied into memory first.
	Put(ctx context.Context, key string, body io.Reader, size int64) error
	// GetRange returns length bytes from a position on, or all of them if length is −1. It fails with ErrTooShort
	// if the range is not within the object. The caller may pause between reads.
	GetRange(ctx context.Context, key string, position, length int64) (io.ReadCloser, error)
	// Delete removes objects in the given order. A missing object is no error.
	Delete(ctx context.Context, keys ...string) error
	// AbortUploads removes what interrupted calls of Put have left behind, such as unfinished multipart uploads, for the
	// keys with this prefix. With MinIO, a store that is compatible with S3, this works only if the prefix is a whole key.
	// The error wraps errors.ErrUnsupported if the store cannot list unfinished uploads.
	AbortUploads(ctx context.Context, prefix string) error
	// List yields the objects whose keys have the prefix. It ends after an error.
	List(ctx context.Context, prefix string) iter.Seq2[Object, error]
	// Close closes idle connections.
	Close()
	// String returns the bucket's URL.
	String() string
}

// Object is an entry of a listing.
type Object struct {
	Key      string
	Size     int64
	Modified time.Time
}
