package damagetest

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

const (
	segmentName = "orders-0/00000000000000000000.log"
	epochsName  = "orders-0/leader-epoch-checkpoint"
)

// batchAt returns a batch with one record, in epoch 0. An empty value makes a tombstone.
func batchAt(t *testing.T, offset int64, key, value string) record.Batch {
	t.Helper()
	builder := record.NewBuilder()
	var stored []byte
	if value != "" {
		stored = []byte(value)
	}
	builder.Append(1000, []byte(key), stored)
	b, err := builder.Build()
	if err != nil {
		t.Fatal(err)
	}
	b.SetBaseOffset(offset)
	b.SetLeaderEpoch(0)
	return b
}

// versionWith returns a log directory with one log.
func versionWith(t *testing.T, batches int64) Version {
	t.Helper()
	var segment []byte
	for offset := range batches {
		segment = append(segment, batchAt(t, offset, "key", "value")...)
	}
	return Version{
		segmentName: {content: segment},
		epochsName:  {content: []byte("0\n1\n0 0\n")},
		metaName:    {content: []byte("broker.id=1\n")},
	}
}

func targetWith(t *testing.T, v Version) Target {
	t.Helper()
	target := Target{FS: vfstest.NewMem(), Dir: "/a"}
	for name, f := range v {
		if err := f.create(target.FS, "/a/"+name); err != nil {
			t.Fatal(err)
		}
	}
	return target
}

// hit damages a target, and returns its new version.
func hit(t *testing.T, seed uint64, target Target) (Damage, Version) {
	t.Helper()
	damages, err := Choose(rand.New(rand.NewPCG(seed, 0)), target)
	if err != nil {
		t.Fatal(err)
	}
	if err := damages[0].Apply(); err != nil {
		t.Fatal(err)
	}
	after, err := Copy(target.FS, target.Dir)
	if err != nil {
		t.Fatal(err)
	}
	return damages[0], after
}

func TestChecksFindEachDamageOfASegment(t *testing.T) {
	before := versionWith(t, 20)
	intact := split(before[segmentName].content)
	var all strings.Builder
	for seed := range uint64(300) {
		target := targetWith(t, before)
		target.Older = []Version{versionWith(t, 5)}
		d, after := hit(t, seed, target)
		fmt.Fprintln(&all, d)
		if !slices.ContainsFunc(before.names("."), func(name string) bool { return !bytes.Equal(before[name].content, after[name].content) }) {
			t.Errorf("%v has changed nothing", d)
		}
		log, err := ReadLog(target.FS, "/a/orders-0")
		if err == nil {
			err = intact.Compare(log)
		}
		if err == nil && (d.Path == segmentName || d.IsDirectory) {
			t.Errorf("the checks miss %v", d)
		}
	}
	for _, kind := range []string{
		"base offset", "length", "leader epoch", "magic", "records", "a digit", "zeroed", "an older version", "orders-0: the directory",
		".: the directory", metaName,
	} {
		if !strings.Contains(all.String(), kind) {
			t.Errorf("no damage has %q", kind)
		}
	}
}

func TestNewBytesOfARunningBrokerStay(t *testing.T) {
	before, settled := versionWith(t, 20), versionWith(t, 10)
	newBytes := before[segmentName].content[len(settled[segmentName].content):]
	for seed := range uint64(300) {
		target := targetWith(t, before)
		target.Older = []Version{versionWith(t, 5)}
		target.Settled = settled
		if d, after := hit(t, seed, target); !bytes.HasSuffix(after[segmentName].content, newBytes) {
			t.Errorf("%v has changed new bytes", d)
		}
	}
}

func TestMetaPropertiesCanAlwaysBeRestored(t *testing.T) {
	before := versionWith(t, 20)
	before[metaCopyName] = file{content: slices.Concat(before[metaName].content, []byte(" \t \n"))}
	most := 0
	for seed := range uint64(20) {
		target := targetWith(t, before)
		hits := 0
		for i := range uint64(20) {
			if d, _ := hit(t, 20*seed+i, target); d.Path == metaName || d.Path == metaCopyName {
				hits++
			}
		}
		most = max(most, hits)
	}
	if most != 1 {
		t.Errorf("the file and its copy have got up to %d damages, want 1", most)
	}
}

func TestOnlyReplicaIsRecognized(t *testing.T) {
	others := []Target{targetWith(t, versionWith(t, 10)), targetWith(t, versionWith(t, 19))}
	for to, want := range map[int64]bool{10: false, 19: false, 20: true} {
		d := Damage{Path: segmentName, from: to - 2, to: to}
		if got, err := d.HitsOnlyReplica(others...); got != want || err != nil {
			t.Errorf("damage below offset %d: got %v and %v, want %v", to, got, err, want)
		}
	}
}

func TestEachBatchKeepsTwoIntactReplicas(t *testing.T) {
	before := versionWith(t, 20)
	size := len(batchAt(t, 0, "key", "value"))
	for seed := range uint64(100) {
		targets := []Target{targetWith(t, before), targetWith(t, before), targetWith(t, before)}
		damages, err := Choose(rand.New(rand.NewPCG(seed, 0)), targets...)
		if err != nil {
			t.Fatal(err)
		}
		isHit := map[int]bool{}
		for i, d := range damages {
			if err := d.Apply(); err != nil {
				t.Fatal(err)
			}
			after, err := Copy(targets[i].FS, "/a")
			if err != nil {
				t.Fatal(err)
			}
			for n, b := range split(before[segmentName].content) {
				if bytes.HasPrefix(after[segmentName].content[n*size:], b) {
					continue
				}
				if isHit[n] {
					t.Errorf("batch %d is hit twice by %v", n, damages)
				}
				isHit[n] = true
			}
		}
	}
}

// Both replicas have only the hole from offset 0 on, and then one batch.
func TestHoleKeepsAnIntactReplica(t *testing.T) {
	var targets []Target
	for _, offset := range []int64{7, 9} {
		targets = append(targets, targetWith(t, Version{segmentName: {content: batchAt(t, offset, "key", "value")}}))
	}
	if damages, err := Choose(rand.New(rand.NewPCG(1, 0)), targets...); err == nil {
		t.Errorf("no replica knows that offset 0 is empty after %v", damages)
	}
}

func TestComparisons(t *testing.T) {
	old, tombstone, latest := batchAt(t, 0, "gone", "old"), batchAt(t, 1, "gone", ""), batchAt(t, 2, "key", "latest")
	whole := Log{old, tombstone, latest}
	otherEpoch := slices.Clone(latest)
	otherEpoch.SetLeaderEpoch(1)
	wrongByte := slices.Clone(old)
	wrongByte[len(wrongByte)-2]++
	withRemote := func(segment []byte) error {
		log, err := Log{latest}.WithRemote(map[string][]byte{"object": segment})
		if err != nil {
			return err
		}
		return whole.Compare(log)
	}
	for name, tt := range map[string]struct {
		err  error
		same bool
	}{
		"a shorter log":               {whole.Compare(whole[:2]), false},
		"a compacted log":             {whole.CompareLatest(Log{latest}), true},
		"a deleted key is back":       {whole.CompareLatest(Log{old, latest}), false},
		"another value":               {whole.CompareLatest(Log{batchAt(t, 2, "key", "other")}), false},
		"another epoch":               {whole.CompareLatest(Log{otherEpoch}), false},
		"an intact bucket":            {withRemote(slices.Concat(old, tombstone, latest)), true},
		"the bucket lacks a batch":    {withRemote(old), false},
		"a wrong byte in the bucket":  {withRemote(slices.Concat(wrongByte, tombstone)), false},
		"another epoch in the bucket": {withRemote(slices.Concat(old, tombstone, otherEpoch)), false},
		"the list has another epoch":  {whole.checkEpochs("0\n2\n0 0\n1 2\n"), false},
	} {
		if (tt.err == nil) != tt.same {
			t.Errorf("%s: got %v", name, tt.err)
		}
	}
}
