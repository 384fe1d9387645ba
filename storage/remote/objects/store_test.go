package objects

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"path"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/tierstatus"
	"github.com/gracchus-mq/gracchus/storage/remote"
	"github.com/gracchus-mq/gracchus/storage/remote/bucket"
	"github.com/gracchus-mq/gracchus/storage/remote/bucket/buckettest"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

var formats = []string{"plain", "compressed", "encrypted", "compressed-encrypted"}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func wantFailure(t *testing.T, err error, cause, text string) {
	t.Helper()
	if err == nil || Cause(err) != cause || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want the cause %q and the text %q", err, cause, text)
	}
}

func settingsOf(format string) remoteconfig.Objects {
	settings := remoteconfig.Objects{KeyPrefix: format + "/", ChunkBytes: 1000, Compress: strings.Contains(format, "compressed")}
	if strings.Contains(format, "encrypted") {
		settings.KeyPairID = "first"
		settings.KeyPairs = map[string]remoteconfig.KeyPair{"first": {PublicKeyFile: "testdata/public.pem", PrivateKeyFile: "testdata/private.pem"}}
	}
	return settings
}

func inMemory(settings remoteconfig.Objects) *Store {
	return must(New(must(bucket.Open(remoteconfig.Store{Folder: "/bucket"}, bucket.Env{FS: vfstest.NewMem()})), settings, vfs.OS()))
}

func inFolder(folder string, settings remoteconfig.Objects) *Store {
	return must(New(must(bucket.Open(remoteconfig.Store{Folder: folder}, bucket.Env{MustExist: true})), settings, vfs.OS()))
}

func inS3(t *testing.T, settings remoteconfig.Objects) (*Store, *buckettest.Server) {
	server := buckettest.Start(t)
	store := server.Store()
	store.S3.PartBytes = 2000
	b := must(bucket.Open(store, bucket.Env{}))
	t.Cleanup(b.Close)
	return must(New(b, settings, vfs.OS())), server
}

func eachFormat(t *testing.T, test func(*testing.T, remoteconfig.Objects)) {
	for _, format := range formats {
		t.Run(format, func(t *testing.T) { test(t, settingsOf(format)) })
	}
}

func section(data []byte) *io.SectionReader {
	return io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data)))
}

func squares(size int) (log []byte) {
	for i := 0; len(log) < size; i++ {
		log = fmt.Appendf(log, "%d is a square\n", i*i)
	}
	return log[:size]
}

func segmentOf(log []byte) (*remote.Segment, Files) {
	partition := &remote.Partition{TopicPartition: protocol.TopicPartition{Topic: "my-topic", Partition: 3}, TopicID: protocol.TopicID{1}}
	segment := &remote.Segment{
		Partition: partition, ID: remote.SegmentID{2}, Start: 100, End: 199, MaxTimestamp: 5000, EventTimestamp: 6000, Broker: 7,
		Epochs: []remote.Epoch{{Epoch: 2, Start: 100}, {Epoch: 10, Start: 150}}, Size: int32(len(log)), State: remote.CopyFinished,
	}
	return segment, Files{Log: section(log), TimeIndex: []byte("times"), Snapshot: []byte("producers"), Epochs: []byte("epochs"), TxnIndex: []byte("aborted")}
}

// sample returns the segment that testdata/Plugin.java has recorded.
func sample() (*remote.Segment, Files) { return segmentOf(squares(2500)) }

func readAll(body io.ReadCloser, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	defer body.Close()
	return io.ReadAll(body)
}

func object(t testing.TB, s *Store, segment *remote.Segment, suffix string) []byte {
	return must(readAll(s.bucket.GetRange(t.Context(), must(s.stem(segment))+suffix, 0, -1)))
}

func setObject(t testing.TB, s *Store, segment *remote.Segment, suffix string, data []byte) {
	check(s.putBytes(t.Context(), must(s.stem(segment))+suffix, data))
}

func download(t testing.TB, s *Store, segment *remote.Segment) (files Files, _ error) {
	m, err := s.Manifest(t.Context(), segment)
	if err != nil {
		return files, err
	}
	for kind, index := range []*[]byte{&files.OffsetIndex, &files.TimeIndex, &files.Snapshot, &files.Epochs, &files.TxnIndex} {
		if *index, err = s.ReadIndex(t.Context(), segment, m, IndexKind(kind)); err != nil {
			return files, err
		}
		if size := m.IndexSize(IndexKind(kind)); size != int64(len(*index)) {
			t.Errorf("the %v has %d bytes, but IndexSize is %d", IndexKind(kind), len(*index), size)
		}
	}
	log, err := readAll(s.OpenLog(t.Context(), segment, m, 0, -1))
	files.Log = section(log)
	return files, err
}

func wantFiles(t *testing.T, s *Store, segment *remote.Segment, want Files) {
	t.Helper()
	if got, err := download(t, s, segment); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%v with %d bytes has changed (%v)", segment, segment.Size, err)
	}
}

func TestRoundTrip(t *testing.T) {
	noise := make([]byte, 2001)
	must(rand.NewChaCha8([32]byte{}).Read(noise))
	eachFormat(t, func(t *testing.T, settings remoteconfig.Objects) {
		s, _ := inS3(t, settings)
		for _, log := range [][]byte{{}, {1}, squares(1000), noise, append(squares(2000), noise...)} {
			segment, files := segmentOf(log)
			must(s.Upload(t.Context(), segment, files))
			wantFiles(t, s, segment, files)
			m := must(s.Manifest(t.Context(), segment))
			for _, suffix := range []string{LogSuffix, IndexesSuffix} {
				stored := object(t, s, segment, suffix)
				if m.ObjectSize(suffix) != int64(len(stored)) {
					t.Errorf("%s has %d bytes, but ObjectSize is %d", suffix, len(stored), m.ObjectSize(suffix))
				}
				if settings.KeyPairID != "" && (bytes.Contains(stored, noise[:16]) || bytes.Contains(stored, files.Snapshot)) {
					t.Errorf("%s has plain text", suffix)
				}
			}
		}
	})
}

func TestEachRangeTakesOneRequest(t *testing.T) {
	eachFormat(t, func(t *testing.T, settings remoteconfig.Objects) {
		s, server := inS3(t, settings)
		segment, files := sample()
		must(s.Upload(t.Context(), segment, files))
		m, edges := must(s.Manifest(t.Context(), segment)), []int64{0, 999, 1000, 1001, 2000, 2499, 2500}
		for i, from := range edges {
			for _, to := range edges[i+1:] {
				before := server.Requests()
				got := must(readAll(s.OpenLog(t.Context(), segment, m, from, to-from)))
				if !bytes.Equal(got, squares(2500)[from:to]) || server.Requests() != before+1 {
					t.Errorf("%d to %d: wrong bytes, or %d requests", from, to, server.Requests()-before)
				}
			}
		}
		_, err := s.OpenLog(t.Context(), segment, m, 2000, 501)
		wantFailure(t, err, tierstatus.Damaged, "which has 2500")
		for fault, cause := range map[buckettest.Fault]string{buckettest.Cut: tierstatus.Unavailable, buckettest.Denied: tierstatus.Denied, buckettest.Missing: tierstatus.Missing} {
			server.SetFault(fault)
			_, err := readAll(s.OpenLog(t.Context(), segment, m, 0, -1))
			wantFailure(t, err, cause, s.LogKey(segment))
		}
	})
}

func TestShortFileFailsTheUpload(t *testing.T) {
	eachFormat(t, func(t *testing.T, settings remoteconfig.Objects) {
		s, server := inS3(t, settings)
		segment, files := sample()
		files.Log = io.NewSectionReader(bytes.NewReader(squares(2000)), 0, 2500)
		_, err := s.Upload(t.Context(), segment, files)
		wantFailure(t, err, tierstatus.Disk, s.LogKey(segment))
		if left := append(server.Keys(), server.Uploads()...); len(left) > 0 {
			t.Errorf("%q is left", left)
		}
	})
}

func TestManifestComesLastAndGoesFirst(t *testing.T) {
	s, server := inS3(t, settingsOf("plain"))
	requests := make(chan string, 100)
	server.Inject(func(r *http.Request) buckettest.Fault {
		if r.URL.Query().Has("uploads") {
			return buckettest.Denied // deletions must work without this permission
		}
		requests <- r.Method + path.Ext(r.URL.Path)
		return buckettest.None
	})
	segment, files := segmentOf(squares(10))
	segment.State = remote.DeleteStarted
	must(s.Upload(t.Context(), segment, files))
	check(s.Delete(t.Context(), segment))
	must(s.Upload(t.Context(), segment, files))
	check(s.DeleteTopic(t.Context(), "my-topic", protocol.TopicID{1}))
	var got string
	for len(requests) > 0 {
		got += <-requests + " "
	}
	const upload = "PUT.log PUT.indexes PUT.rsm-manifest "
	if want := upload + "DELETE.rsm-manifest DELETE.indexes DELETE.log " + upload + "GET DELETE.rsm-manifest GET DELETE.indexes DELETE.log "; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestDeletionTakesOnlyItsOwn(t *testing.T) {
	s, server := inS3(t, settingsOf("plain"))
	first, files := sample()
	second, _ := sample()
	recreated, _ := sample()
	first.State, second.Partition.Partition, recreated.Partition.TopicID = remote.CopyStarted, 30, protocol.TopicID{9}
	for _, segment := range []*remote.Segment{first, second, recreated} {
		must(s.Upload(t.Context(), segment, files))
		server.Inject(func(r *http.Request) buckettest.Fault {
			if r.URL.Query().Has("uploadId") {
				return buckettest.Denied
			}
			return buckettest.None
		})
		_, err := s.Upload(t.Context(), segment, files)
		wantFailure(t, err, tierstatus.Denied, "upload")
		server.Inject(nil)
	}
	server.SetObject(s.LogKey(first)+".bak", nil)
	wantSegments := func(ofFirst, all int) {
		t.Helper()
		got := []int{len(listed(t, s, first.Partition)), len(listed(t, s, nil)), len(server.Keys()), len(server.Uploads())}
		if want := []int{3 * ofFirst, 3 * all, 3*all + 1, all}; !slices.Equal(got, want) {
			t.Errorf("objects of the partition, of all partitions, keys, uploads: got %v, want %v", got, want)
		}
	}
	wantSegments(1, 3)
	check(errors.Join(s.Delete(t.Context(), first), s.Delete(t.Context(), first)))
	wantSegments(0, 2)
	check(s.DeleteTopic(t.Context(), "my-topic", first.Partition.TopicID))
	wantSegments(0, 1)
	wantFiles(t, s, recreated, files)
}

func listed(t *testing.T, s *Store, partition *remote.Partition) (all []Listed) {
	for object, err := range s.List(t.Context(), partition) {
		all = append(all, must(object, err))
	}
	return all
}

func TestCustomMetadataOutlastsThePrefix(t *testing.T) {
	old := inMemory(remoteconfig.Objects{KeyPrefix: "old-", CustomFields: customFields[:]})
	segment, files := sample()
	segment.Custom = must(old.Upload(t.Context(), segment, files))
	var size int64
	for _, object := range listed(t, old, nil) {
		size += object.Size
	}
	if !bytes.Equal(segment.Custom, must(old.customMetadata(segment, size))) {
		t.Errorf("%x does not state %d bytes", segment.Custom, size)
	}
	s := must(New(old.Bucket(), settingsOf("plain"), nil))
	other := *segment
	other.ID[0]++
	wantFailure(t, s.Delete(t.Context(), &other), tierstatus.Damaged, "custom metadata")
	wantFiles(t, s, segment, files)
	check(s.Delete(t.Context(), segment))

	segment.Partition.Topic = strings.Repeat("t", 100)
	_, err := old.Upload(t.Context(), segment, files)
	wantFailure(t, err, tierstatus.Unavailable, "custom.metadata.max.bytes is 128")
	if left := listed(t, old, nil); len(left) > 0 {
		t.Errorf("%v is left", left)
	}
}

func TestCompressedBatchesAreNotCompressedAgain(t *testing.T) {
	s := inMemory(remoteconfig.Objects{Compress: true, SkipCompressed: true})
	for magic, attributes := range []int{17, 17, 22} {
		for codec, want := range []int64{defaultChunkBytes, 1} {
			log := make([]byte, 100)
			log[16], log[attributes] = byte(magic), byte(codec)
			segment, files := segmentOf(log)
			must(s.Upload(t.Context(), segment, files))
			if got := must(s.Manifest(t.Context(), segment)).Alignment(); got != want {
				t.Errorf("magic %d, codec %d: the alignment is %d", magic, codec, got)
			}
		}
	}
}

func TestUploadRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		segment, files := segmentOf(squares(100_000))
		begin := time.Now()
		must(inMemory(remoteconfig.Objects{UploadBytesPerSecond: 10_000}).Upload(t.Context(), segment, files))
		if took := time.Since(begin).Round(time.Second); took != 9*time.Second {
			t.Errorf("the upload took %v", took)
		}
	})
}

func TestScratchBytesCoverAReader(t *testing.T) {
	segment, files := segmentOf(squares(1 << 20))
	heap := func() int64 {
		var stats runtime.MemStats
		runtime.GC() // pools keep their content for one collection
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	eachFormat(t, func(t *testing.T, settings remoteconfig.Objects) {
		settings.ChunkBytes = 400_000
		s := inMemory(settings)
		must(s.Upload(t.Context(), segment, files))
		m := must(s.Manifest(t.Context(), segment))
		before := min(heap(), heap())
		body := must(s.OpenLog(t.Context(), segment, m, 0, -1))
		defer body.Close()
		must(io.Copy(io.Discard, body))
		if held := heap() - before; held > m.ScratchBytes()+64<<10 {
			t.Errorf("the reader holds %d bytes, but ScratchBytes is %d", held, m.ScratchBytes())
		}
	})
}

func BenchmarkStore(b *testing.B) {
	segment, files := segmentOf(squares(32 << 20))
	for _, format := range formats {
		settings := settingsOf(format)
		settings.ChunkBytes = defaultChunkBytes
		s := inFolder(b.TempDir(), settings)
		must(s.Upload(b.Context(), segment, files))
		b.Run("upload/"+format, func(b *testing.B) {
			b.SetBytes(files.Log.Size())
			for b.Loop() {
				must(s.Upload(b.Context(), segment, files))
			}
		})
		b.Run("read/"+format, func(b *testing.B) {
			b.SetBytes(files.Log.Size())
			m, buffer := must(s.Manifest(b.Context(), segment)), make([]byte, 1<<20)
			for b.Loop() {
				body := must(s.OpenLog(b.Context(), segment, m, 0, -1))
				must(io.CopyBuffer(struct{ io.Writer }{io.Discard}, body, buffer))
				check(body.Close())
			}
		})
	}
}

func TestFailedUploadIsDeletedInEachKindOfStore(t *testing.T) {
	for kind, left := range map[buckettest.Kind]int{buckettest.GeneralPurpose: 1, buckettest.Directory: 1, buckettest.MinIO: 1, buckettest.NoUploadList: 2} {
		s, server := inS3(t, settingsOf("plain"))
		server.SetKind(kind)
		server.Inject(func(r *http.Request) buckettest.Fault {
			if r.URL.Query().Has("uploadId") {
				return buckettest.Denied
			}
			return buckettest.None
		})
		failed, files := sample()
		running, _ := sample()
		failed.State, running.ID = remote.CopyStarted, remote.SegmentID{3}
		for _, segment := range []*remote.Segment{failed, running} {
			_, err := s.Upload(t.Context(), segment, files)
			wantFailure(t, err, tierstatus.Denied, "upload")
		}
		server.Inject(nil)
		err := s.Delete(t.Context(), failed)
		if uploads := server.Uploads(); err != nil || len(uploads) != left || !slices.Contains(uploads, s.LogKey(running)) {
			t.Errorf("%q: the uploads %q are left (%v)", kind, uploads, err)
		}
		check(s.DeleteTopic(t.Context(), "my-topic", failed.Partition.TopicID))
	}
}
