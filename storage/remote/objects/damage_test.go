package objects

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/protocol/report/tierstatus"
	"github.com/gracchus-mq/gracchus/storage/remote"
)

func TestDamagedAndCutObjects(t *testing.T) {
	eachFormat(t, func(t *testing.T, settings remoteconfig.Objects) {
		s := inMemory(settings)
		segment, files := sample()
		must(s.Upload(t.Context(), segment, files))
		for _, suffix := range []string{LogSuffix, IndexesSuffix, ManifestSuffix} {
			good := object(t, s, segment, suffix)
			changed := slices.Clone(good)
			changed[len(good)/2] ^= 1
			versions := [][]byte{nil, good[:len(good)/2], changed}
			if suffix == LogSuffix && settings.KeyPrefix == "plain/" {
				versions = versions[:2] // only the CRC of a batch finds this
			}
			for _, bad := range versions {
				setObject(t, s, segment, suffix, bad)
				_, err := download(t, s, segment)
				wantFailure(t, err, tierstatus.Damaged, "."+suffix)
			}
			setObject(t, s, segment, suffix, good)
		}
	})
}

func TestEveryByteOfOurManifestIsChecked(t *testing.T) {
	s := inMemory(settingsOf("plain"))
	segment, files := sample()
	must(s.Upload(t.Context(), segment, files))
	manifest := object(t, s, segment, ManifestSuffix)
	for i := range manifest {
		manifest[i] ^= 1
		if _, err := s.decodeManifest(manifest, segment); err == nil {
			t.Errorf("accepted %s", manifest)
		}
		manifest[i] ^= 1
	}
}

// recorded returns a store with a copy of the plugin's objects, which have no checksums.
func recorded(t testing.TB, format string) (*Store, *remote.Segment) {
	segment, _ := sample()
	theirs, s := inFolder("testdata/plugin", remoteconfig.Objects{KeyPrefix: format + "/"}), inMemory(settingsOf(format))
	for _, suffix := range []string{LogSuffix, IndexesSuffix, ManifestSuffix} {
		setObject(t, s, segment, suffix, object(t, theirs, segment, suffix))
	}
	segment.Size = 0
	return s, segment
}

func TestInvalidManifests(t *testing.T) {
	const sizes = `1000,"originalFileSize":2500`
	for _, c := range []struct{ format, old, new, want string }{
		{"plain", `"version":"1"`, `"version":"2"`, "version"},
		{"plain", `"partition":3`, `"partition":4`, "another segment"},
		{"plain", `"id":"Ag`, `"id":"Aw`, "another segment"},
		{"plain", `"startOffset":100`, `"startOffset":101`, "another segment"},
		{"plain", `"transaction"`, `"transactiom"`, "transaction index"},
		{"plain", `"size":5`, `"size":-5`, "time index"},
		{"plain", `"size":5`, `"size":2000000000`, "time index"},
		{"plain", `"size":5`, `"size":200000000`, "too short"},
		{"plain", `false`, `true`, "chunk index"},
		{"plain", sizes, `0,"originalFileSize":2500`, "chunks of 0"},
		{"plain", `{`, strings.Repeat(" ", maxManifestBytes) + "{", "more than"},
		{"plain", `"10":150`, `"10":99`, "epochs"},
		{"plain", `"endOffset":199`, `"endOffset":99`, "offsets"},
		{"plain", `remoteLogSegmentMetadata`, `other`, "no remoteLogSegmentMetadata"},
		{"compressed", sizes, `1,"originalFileSize":2000000000`, "2000000000 chunks"},
		{"compressed", sizes, `800000000,"originalFileSize":2000000000`, "at most"},
		{"compressed", sizes, `10,"originalFileSize":25`, "chunk index"},
		{"compressed", sizes, `1000,"originalFileSize":2501`, "instead of 501"},
		{"compressed", sizes, `900,"originalFileSize":2500`, "size exceeds"},
		{"encrypted", `"encryption"`, `"encryptiom"`, "chunk index"},
		{"encrypted", `first:`, `first:AAAA`, "cannot decrypt"},
		{"encrypted", `first:`, `lost:`, `lacks the key pair "lost"`},
	} {
		s, segment := recorded(t, c.format)
		setObject(t, s, segment, ManifestSuffix, bytes.Replace(object(t, s, segment, ManifestSuffix), []byte(c.old), []byte(c.new), 1))
		_, err := download(t, s, segment)
		if err == nil {
			_, err = must(s.Manifest(t.Context(), segment)).Segment()
		}
		wantFailure(t, err, tierstatus.Damaged, c.want)
	}
}

func TestSegmentOfAnotherSizeIsRefused(t *testing.T) {
	s, _ := recorded(t, "plain")
	segment, files := sample()
	segment.Size++
	_, err := s.Manifest(t.Context(), segment)
	wantFailure(t, err, tierstatus.Damaged, "the segment has 2501")
	_, err = s.Upload(t.Context(), segment, files)
	wantFailure(t, err, tierstatus.Unavailable, "would be unreadable")
}

func FuzzSegment(f *testing.F) {
	for _, format := range formats {
		s, segment := recorded(f, format)
		f.Add(object(f, s, segment, ManifestSuffix), object(f, s, segment, IndexesSuffix), object(f, s, segment, LogSuffix))
	}
	s, segment := recorded(f, "encrypted")
	f.Fuzz(func(t *testing.T, manifest, indexes, log []byte) {
		for suffix, data := range map[string][]byte{ManifestSuffix: manifest, IndexesSuffix: indexes, LogSuffix: log} {
			setObject(t, s, segment, suffix, data)
		}
		if _, err := download(t, s, segment); err != nil {
			wantFailure(t, err, tierstatus.Damaged, "")
		}
	})
}

func FuzzChunkSizes(f *testing.F) {
	s, segment := recorded(f, "compressed")
	chunks := must(s.Manifest(f.Context(), segment)).chunks
	f.Add(chunks.encodeSizes())
	f.Fuzz(func(t *testing.T, data []byte) {
		c, again := chunks, chunks
		if c.decodeSizes(data) && (!again.decodeSizes(c.encodeSizes()) || !slices.Equal(c.ends, again.ends)) {
			t.Errorf("%v became %v", c.ends, again.ends)
		}
	})
}

func FuzzKey(f *testing.F) {
	for _, name := range must(fs.Glob(kafkasFiles(f), "bucket/tiered/trimmed-*/*/*")) {
		f.Add(strings.TrimPrefix(name, "bucket/"))
	}
	const key = "tiered/cold-6fhWxVBvQX214Sl6k9WQWg/0/00000000000000000241-lhogNvSXQ-WHf7exEQPRKQ.log"
	for _, partition := range []string{"/0/", "/00/", "/-1/", "/4294967296/", "/0/0/"} {
		f.Add(strings.Replace(key, "/0/", partition, 1))
	}
	s := inMemory(remoteconfig.Objects{KeyPrefix: "tiered/"})
	f.Fuzz(func(t *testing.T, key string) {
		l, ok := parseKey("tiered/", key)
		if ok && (l.Start < 0 || l.Partition.Partition < 0 || key != must(s.stem(&remote.Segment{Partition: &l.Partition, ID: l.ID, Start: l.Start}))+l.Suffix) {
			t.Errorf("got %v", l)
		}
	})
}

func FuzzCustomMetadata(f *testing.F) {
	s := inMemory(remoteconfig.Objects{KeyPrefix: "tiered/", CustomFields: customFields[:]})
	segment, _ := sample()
	for line := range bytes.Lines(must(fs.ReadFile(kafkasFiles(f), "expected/metadata.jsonl"))) {
		var r struct{ SegmentID, Custom string }
		if check(json.Unmarshal(line, &r)); r.Custom != "" {
			f.Add(must(base64.RawURLEncoding.DecodeString(r.SegmentID)), must(hex.DecodeString(r.Custom)))
		}
	}
	f.Fuzz(func(t *testing.T, id, custom []byte) {
		clear(segment.ID[:])
		copy(segment.ID[:], id)
		segment.Custom = custom
		if stem, err := s.stem(segment); !errors.Is(err, ErrDamaged) && !strings.HasSuffix(stem, segment.ID.String()+".") {
			t.Errorf("got %q, %v", stem, err)
		}
	})
}
