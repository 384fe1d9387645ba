package objects

import (
	"archive/zip"
	"bytes"
	"encoding/hex"
	"encoding/json"
	"io"
	"io/fs"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/remote"
)

// varyingValues matches the values of a manifest that depend on chance or on the compressor.
var varyingValues = regexp.MustCompile(`("dataKey":"first:|"aad":"|"transformedChunks":")[^"]*`)

// wantSameObjects uploads a segment, and compares the objects with those of the plugin.
func wantSameObjects(t *testing.T, theirs *Store, segment *remote.Segment, files Files) {
	t.Helper()
	m, settings := must(theirs.Manifest(t.Context(), segment)), theirs.settings
	settings.Compress = m.chunks.compressed
	ours := inMemory(settings)
	must(ours.Upload(t.Context(), segment, files))
	parsed := func(s *Store) (manifest any) {
		check(json.Unmarshal(varyingValues.ReplaceAll(object(t, s, segment, ManifestSuffix), []byte("$1")), &manifest))
		return manifest
	}
	if got, want := parsed(ours), parsed(theirs); !reflect.DeepEqual(got, want) {
		t.Errorf("got  %v\nwant %v", got, want)
	}
	for suffix, same := range map[string]bool{LogSuffix: m.chunks.plain(), IndexesSuffix: m.key == nil} {
		if same && !bytes.Equal(object(t, ours, segment, suffix), object(t, theirs, segment, suffix)) {
			t.Errorf("%s of %v differs", suffix, segment)
		}
	}
	if m.chunks.compressed {
		frame := must(parseManifest(object(t, theirs, segment, ManifestSuffix), segment)).Chunks.Sizes
		if got, want := m.chunks.encodeSizes(), must(ours.zstd.decompress(make([]byte, 100), frame)); !bytes.Equal(got, want) {
			t.Errorf("the chunk sizes are %x, want %x", got, want)
		}
	}
}

func TestPluginsFormats(t *testing.T) {
	eachFormat(t, func(t *testing.T, settings remoteconfig.Objects) {
		s := inFolder("testdata/plugin", settings)
		segment, files := sample()
		wantFiles(t, s, segment, files)
		if got := must(must(s.Manifest(t.Context(), segment)).Segment()); !reflect.DeepEqual(got, segment) {
			t.Errorf("got %#v, want %#v", got, segment)
		}
		wantSameObjects(t, s, segment, files)
	})
}

// kafkasFiles returns the files that Kafka and the plugin have written.
func kafkasFiles(t testing.TB) fs.FS {
	archive := must(zip.OpenReader("../testdata/kafka-3.9.2.zip"))
	t.Cleanup(func() { archive.Close() })
	return archive
}

func TestKafkasBucket(t *testing.T) {
	archive := kafkasFiles(t)
	s := inMemory(remoteconfig.Objects{KeyPrefix: "tiered/", ChunkBytes: 4096, CustomFields: customFields[:]})
	names := must(fs.Glob(archive, "bucket/tiered/*/*/*"))
	for _, name := range names {
		check(s.putBytes(t.Context(), strings.TrimPrefix(name, "bucket/"), must(fs.ReadFile(archive, name))))
	}
	records := string(must(fs.ReadFile(archive, "expected/metadata.jsonl")))
	segments, compressed := 0, 0
	for _, l := range listed(t, s, nil) {
		if l.Suffix != ManifestSuffix {
			continue
		}
		segments++
		m := must(s.Manifest(t.Context(), &remote.Segment{Partition: &l.Partition, ID: l.ID, Start: l.Start}))
		segment := must(m.Segment())
		files := must(download(t, s, segment))
		wantBatches(t, segment, must(io.ReadAll(files.Log)))
		wantSameObjects(t, s, segment, files)
		if m.chunks.compressed { // these have custom metadata
			compressed++
			custom := hex.EncodeToString(must(s.customMetadata(segment, l.Size+m.ObjectSize(LogSuffix)+m.ObjectSize(IndexesSuffix))))
			if !strings.Contains(records, `"`+custom+`"`) {
				t.Errorf("Kafka has no custom metadata %s", custom)
			}
		}
	}
	if 3*segments != len(names) || compressed == 0 {
		t.Errorf("%d objects made %d segments, %d of them compressed", len(names), segments, compressed)
	}
}

func wantBatches(t *testing.T, segment *remote.Segment, log []byte) {
	next := segment.Start
	for len(log) > 0 {
		batch, rest, err := record.Next(log)
		if err != nil || batch.BaseOffset() != next || batch.CRC() != checksum(batch[21:]) {
			t.Fatalf("%v has no valid batch at %d (%v)", segment, next, err)
		}
		log, next = rest, batch.LastOffset()+1
	}
	if next != segment.End+1 {
		t.Errorf("%v ends before %d", segment, next)
	}
}
