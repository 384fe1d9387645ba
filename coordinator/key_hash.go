package coordinator

import (
	"context"
	"fmt"
	"unicode/utf16"

	"github.com/twmb/franz-go/pkg/kerr"
)

// PartitionFor returns the number of the partition that a key belongs to. Errors are those
// of Config.PartitionCount, and kerr.CoordinatorNotAvailable if the topic does not exist.
func (r *Runtime[M, A]) PartitionFor(ctx context.Context, key string) (int32, error) {
	n, err := r.partitionCount(ctx)
	if err != nil {
		return 0, err
	}
	return PartitionFor(key, n), nil
}

// partitionCount returns the number of partitions of the topic. It reads the number once, and keeps
// it until the topic is deleted, because the partition of a key must not change. Unlike Kafka, it does not fall back
// to the configured number if the topic is missing. The topic could be created with another number, and some keys would then not be found.
func (r *Runtime[M, A]) partitionCount(ctx context.Context) (int32, error) {
	if n := r.count.Load(); n > 0 {
		return n, nil
	}
	n, err := r.cfg.PartitionCount(ctx)
	switch {
	case err != nil:
		return 0, fmt.Errorf("read the number of partitions of %s: %w", r.cfg.Topic, err)
	case n <= 0:
		return 0, fmt.Errorf("there is no %s: %w", r.cfg.Topic, kerr.CoordinatorNotAvailable)
	}
	r.count.CompareAndSwap(0, n)
	return n, nil
}

// PartitionFor returns the partition of a key, as Kafka computes it: the absolute value of Java's
// String.hashCode, modulo the number of partitions.
func PartitionFor(key string, partitions int32) int32 {
	h := javaHash(key)
	if h < 0 {
		h = -h
	}
	// The negation of −2³¹ overflows, and is still negative. Kafka uses 0 in that case.
	return max(h, 0) % partitions
}

// javaHash is Java's String.hashCode, which hashes UTF-16 code units.
func javaHash(s string) (h int32) {
	for _, r := range s {
		if utf16.RuneLen(r) == 2 {
			high, low := utf16.EncodeRune(r)
			h = 31*h + high
			h = 31*h + low
		} else {
			h = 31*h + r
		}
	}
	return h
}
