package inventory

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/backoff"
	"github.com/gracchus-mq/gracchus/storage/remote"
	"github.com/gracchus-mq/gracchus/storage/remote/bucket"
	"github.com/gracchus-mq/gracchus/storage/remote/objects"
)

// parallelReads is how many requests wait for the store at a time.
const parallelReads = 64

// Segments returns the complete segments of a partition, in the order of their first offsets.
func Segments(ctx context.Context, store *objects.Store, p *remote.Partition) (segments []*remote.Segment, _ error) {
	uploads, err := listUploads(ctx, store, p)
	if err != nil {
		return nil, err
	}
	if err := ReadManifests(ctx, store, uploads); err != nil {
		return nil, err
	}
	for _, u := range uploads {
		if u.Segment != nil {
			segments = append(segments, u.Segment)
		}
	}
	return segments, nil
}

// ReadManifests reads the manifest of each upload that has one. It sets the upload's Segment if the objects are usable, and
// its Damage otherwise. It skips uploads in which one of these fields is set already.
// A failure of the store is returned as an error, and does not count as damage.
func ReadManifests(ctx context.Context, store *objects.Store, uploads []*Upload) error {
	return inParallel(ctx, uploads, func(ctx context.Context, u *Upload) error {
		alreadyRead := u.Segment != nil || u.Damage != nil
		if u.sizes.manifest == missing || alreadyRead {
			return nil
		}
		return u.withRetries(ctx, func() error { return u.readManifest(ctx, store) })
	})
}

// readManifest sets u.Segment if the manifest is valid, the segment can be decrypted, and the other objects are complete.
func (u *Upload) readManifest(ctx context.Context, store *objects.Store) error {
	m, err := store.Manifest(ctx, &remote.Segment{Partition: &u.Partition, ID: u.ID, Start: u.Start})
	if err != nil {
		return err
	}
	s, err := m.Segment()
	if err != nil {
		return err
	}
	if err := m.CheckKey(); err != nil {
		return err
	}
	if err := checkSize(m, objects.LogSuffix, u.sizes.log); err != nil {
		return err
	}
	if err := checkSize(m, objects.IndexesSuffix, u.sizes.indexes); err != nil {
		return err
	}
	u.Segment = s
	return nil
}

// checkSize fails if an object is missing, or is listed with fewer bytes than the manifest says.
func checkSize(m *objects.Manifest, object string, listed int64) error {
	switch expected := m.ObjectSize(object); {
	case listed == missing:
		return fmt.Errorf("its %s: %w", object, bucket.ErrNotFound)
	case listed < expected:
		return fmt.Errorf("its %s, with %d of %d bytes: %w", object, listed, expected, bucket.ErrTooShort)
	}
	return nil
}

// withRetries calls f, which reads objects of the upload. It repeats f after a failure of the store, so that one lost request
// does not end the reading of many uploads. If f finds an object damaged or missing, withRetries sets u.Damage and returns nil.
func (u *Upload) withRetries(ctx context.Context, f func() error) error {
	const attempts = 4
	for attempt := range attempts {
		err := f()
		switch {
		case isDamage(err):
			u.Segment = nil
			u.Damage = err
			return nil
		case err == nil:
			return nil
		case errors.Is(err, bucket.ErrDenied): // another attempt would be denied too
			return err
		case attempt == attempts-1:
			return err
		}
		pause := backoff.Policy{First: 250 * time.Millisecond, Max: time.Second}.After(attempt + 1)
		if async.Sleep(ctx, pause) != nil {
			break
		}
	}
	return ctx.Err()
}

func isDamage(err error) bool {
	return errors.Is(err, objects.ErrDamaged) || errors.Is(err, bucket.ErrNotFound) || errors.Is(err, bucket.ErrTooShort)
}

// inParallel calls f for all items, and ends at the first error.
func inParallel[T any](ctx context.Context, items []T, f func(context.Context, T) error) error {
	group, running := errgroup.WithContext(ctx)
	group.SetLimit(parallelReads)
	for _, item := range items {
		if running.Err() != nil {
			break
		}
		group.Go(func() error { return f(running, item) })
	}
	if err := group.Wait(); err != nil {
		return err
	}
	return ctx.Err()
}
