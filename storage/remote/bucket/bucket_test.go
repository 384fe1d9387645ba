package bucket

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/storage/remote/bucket/buckettest"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

const testPartBytes = 100_000

// TestMain keeps the settings of this machine away from the tests. Only simulated networks have the proxy.
func TestMain(m *testing.M) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") || strings.HasSuffix(strings.ToUpper(name), "_PROXY") {
			os.Unsetenv(name)
		}
	}
	os.Setenv("HOME", os.DevNull)
	os.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	os.Setenv("HTTP_PROXY", "http://"+simulatedAddress)
	os.Setenv("NO_PROXY", "store")
	m.Run()
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// wantError expects an error with a text. Of this package's errors it must wrap only the given one, which may be nil.
func wantError(t testing.TB, err, kind error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) || strings.Contains(err.Error(), "hush") {
		t.Fatalf("got %v, want an error with %q and without secrets", err, text)
	}
	for _, known := range []error{ErrNotFound, ErrNoBucket, ErrDenied, ErrTooShort, ErrSource, context.Canceled, io.EOF, io.ErrUnexpectedEOF} {
		if errors.Is(err, known) != (known == kind) {
			t.Fatalf("got %v, want the kind %v", err, kind)
		}
	}
}

func open(t testing.TB, store remoteconfig.Store, env Env) Bucket {
	t.Helper()
	if store.S3.PartBytes == 0 {
		store.S3.PartBytes = testPartBytes
	}
	b, err := Open(store, env)
	check(t, err)
	t.Cleanup(b.Close)
	return b
}

func randomBytes(n int) []byte {
	data := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{byte(n)}).Read(data)
	return data
}

// fileSection returns data as the middle of a file.
func fileSection(t testing.TB, data []byte) *io.SectionReader {
	name := filepath.Join(t.TempDir(), "file")
	check(t, os.WriteFile(name, slices.Concat([]byte("head"), data, []byte("tail")), 0o600))
	file, err := vfs.OS().OpenFile(name, os.O_RDONLY, 0)
	check(t, err)
	t.Cleanup(func() { file.Close() })
	return io.NewSectionReader(file, 4, int64(len(data)))
}

func put(ctx context.Context, b Bucket, key string, data []byte) error {
	return b.Put(ctx, key, bytes.NewReader(data), int64(len(data)))
}

func get(ctx context.Context, b Bucket, key string, position, length int64) ([]byte, error) {
	body, err := b.GetRange(ctx, key, position, length)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	return io.ReadAll(body)
}

func wantObject(t *testing.T, b Bucket, key string, want []byte) {
	t.Helper()
	if got, err := get(t.Context(), b, key, 0, -1); err != nil || !bytes.Equal(got, want) {
		t.Fatalf("%s has %d bytes (%v), which are not the %d that were sent", key, len(got), err, len(want))
	}
}

func list(ctx context.Context, b Bucket, prefix string) (keys []string, _ error) {
	for object, err := range b.List(ctx, prefix) {
		if err != nil {
			return nil, err
		}
		keys = append(keys, object.Key)
	}
	slices.Sort(keys)
	return keys, nil
}

func wantKeys(t *testing.T, b Bucket, prefix string, want ...string) {
	t.Helper()
	if got, err := list(t.Context(), b, prefix); err != nil || !slices.Equal(got, want) {
		t.Fatalf("the prefix %q has %q (%v), want %q", prefix, got, err, want)
	}
}

// allCalls returns the error of each method.
func allCalls(ctx context.Context, b Bucket, key string) []error {
	_, getErr := get(ctx, b, key, 0, -1)
	_, listErr := list(ctx, b, key)
	return []error{getErr, listErr, put(ctx, b, key, []byte("x")), b.Delete(ctx, key), b.AbortUploads(ctx, key)}
}

// eachBucket runs a test of the contract that all buckets share.
func eachBucket(t *testing.T, test func(*testing.T, Bucket)) {
	t.Run("folder", func(t *testing.T) { test(t, open(t, remoteconfig.Store{Folder: t.TempDir()}, Env{})) })
	t.Run("memory", func(t *testing.T) { test(t, open(t, testFolder, Env{FS: vfstest.NewMem()})) })
	t.Run("s3", func(t *testing.T) {
		server := buckettest.Start(t)
		test(t, open(t, server.Store(), Env{}))
		wantNoUploads(t, server)
	})
}

func TestPutStoresEveryKindOfBody(t *testing.T) {
	eachBucket(t, func(t *testing.T, b Bucket) {
		for _, size := range []int64{0, 1, testPartBytes, testPartBytes + 1, 3 * testPartBytes} {
			data := randomBytes(int(size))
			check(t, put(t.Context(), b, "known", data))
			check(t, b.Put(t.Context(), "unknown", iotest.DataErrReader(bytes.NewReader(data)), -1))
			check(t, b.Put(t.Context(), "a b+c/ü?#", fileSection(t, data), size))
			for _, key := range []string{"known", "unknown", "a b+c/ü?#"} {
				wantObject(t, b, key, data)
			}
		}
	})
}

func TestBadBodyLeavesNothing(t *testing.T) {
	eachBucket(t, func(t *testing.T, b Bucket) {
		for _, size := range []int64{10, 2*testPartBytes + 10} {
			data := randomBytes(int(size))
			for _, err := range []error{
				b.Put(t.Context(), "key", bytes.NewReader(data), size+1),
				b.Put(t.Context(), "key", bytes.NewReader(data), size-1),
				b.Put(t.Context(), "key", io.NewSectionReader(bytes.NewReader(data), 0, size+1), size+1),
				b.Put(t.Context(), "key", io.MultiReader(bytes.NewReader(data), iotest.ErrReader(os.ErrPermission)), -1),
			} {
				wantError(t, err, ErrSource, b.String()+"/key")
			}
		}
		wantKeys(t, b, "")
	})
}

func TestRanges(t *testing.T) {
	eachBucket(t, func(t *testing.T, b Bucket) {
		check(t, put(t.Context(), b, "key", []byte("012345")))
		for r, want := range map[[2]int64]string{{0, 1}: "0", {0, 6}: "012345", {2, 3}: "234", {5, 1}: "5", {4, -1}: "45", {3, 0}: ""} {
			if got, err := get(t.Context(), b, "key", r[0], r[1]); err != nil || string(got) != want {
				t.Errorf("range %v: got %q, %v", r, got, err)
			}
		}
		for r, kind := range map[[2]int64]error{{0, 7}: ErrTooShort, {5, 2}: ErrTooShort, {6, 1}: ErrTooShort, {6, -1}: ErrTooShort, {-1, 1}: nil, {2, 1<<63 - 1}: nil} {
			_, err := b.GetRange(t.Context(), "key", r[0], r[1])
			wantError(t, err, kind, "/key")
		}
		_, err := b.GetRange(t.Context(), "no/key", 0, 1)
		wantError(t, err, ErrNotFound, "no/key")
	})
}

func TestListAndDelete(t *testing.T) {
	eachBucket(t, func(t *testing.T, b Bucket) {
		keys := []string{"a/1/x", "a/1/y", "a/10/x", "ab", "b/x"}
		for _, key := range keys {
			check(t, put(t.Context(), b, key, []byte(key)))
		}
		check(t, b.AbortUploads(t.Context(), ""))
		for prefix, n := range map[string]int{"": 5, "a": 4, "a/1": 3, "a/1/": 2, "a/1/x": 1, "c/": 0} {
			wantKeys(t, b, prefix, keys[:n]...)
		}
		b.List(t.Context(), "")(func(object Object, err error) bool {
			if err != nil || object.Key != keys[0] || object.Size != 5 || object.Modified.IsZero() {
				t.Errorf("got %v, %v", object, err)
			}
			return false
		})
		check(t, b.Delete(t.Context(), "a/1/x", "missing/key", "b/x"))
		wantKeys(t, b, "", keys[1:4]...)
	})
}

func TestCallsEndWithTheirContext(t *testing.T) {
	eachBucket(t, func(t *testing.T, b Bucket) {
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		for _, err := range allCalls(ctx, b, "key") {
			wantError(t, err, context.Canceled, "key")
		}
	})
}

func TestPutBesideDelete(t *testing.T) {
	eachBucket(t, func(t *testing.T, b Bucket) {
		var wg sync.WaitGroup
		for _, key := range []string{"t/0/a", "t/0/b", "t/1/a"} {
			wg.Go(func() {
				for range 10 {
					if err := errors.Join(put(t.Context(), b, key, []byte(key)), b.Delete(t.Context(), key)); err != nil {
						t.Error(err)
					}
				}
			})
		}
		wg.Wait()
		wantKeys(t, b, "")
	})
}

func TestUploadsShareTheRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, env := simulate(t, buckettest.New())
		store.S3.CallTimeout = time.Second
		ctx, begin := WithRate(t.Context(), new(budget.Rate), 1000), time.Now()
		var wg sync.WaitGroup
		for _, b := range []Bucket{open(t, store, env), open(t, testFolder, Env{FS: vfstest.NewMem()})} {
			wg.Go(func() {
				if err := put(ctx, b, "key", randomBytes(300_000)); err != nil {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		if took := time.Since(begin).Round(time.Second); took != 599*time.Second {
			t.Errorf("600 kB at 1 kB/s took %v", took)
		}
	})
}

func TestUploadsPauseForEachPiece(t *testing.T) {
	const pieces = 16
	store := buckettest.Start(t).Store()
	store.S3.PartBytes = pieces * 256 << 10
	for b, want := range map[Bucket]int{
		open(t, store, Env{}):                          2 * pieces, // for the checksum, too
		open(t, testFolder, Env{FS: vfstest.NewMem()}): pieces,
	} {
		data, pauses := randomBytes(pieces*256<<10), 0
		check(t, b.Put(WithPause(t.Context(), func() { pauses++ }), "key", fileSection(t, data), int64(len(data))))
		if pauses < want {
			t.Errorf("%v: %d pauses, want at least %d", b, pauses, want)
		}
		wantObject(t, b, "key", data)
	}
}
