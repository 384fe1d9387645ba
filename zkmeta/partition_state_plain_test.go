package zkmeta

import (
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/internal/testkit/race"
	"github.com/gracchus-mq/gracchus/protocol"
)

// The two orders of keys are those of Kafka and of this broker.
const (
	kafkaState = `{"controller_epoch":3,"leader":-1,"version":1,"leader_epoch":2,"isr":[4,5]}`
	ownState   = `{"version":1,"leader":-1,"leader_epoch":2,"isr":[4,5],"controller_epoch":3}`
)

func TestPlainPartitionState(t *testing.T) {
	want := PartitionState{Leader: -1, LeaderEpoch: 2, ISR: []int32{4, 5}, ControllerEpoch: 3}
	for _, data := range []string{kafkaState, ownState} {
		if got, ok := plainPartitionState([]byte(data)); !ok || !got.Equal(want) {
			t.Errorf("%s: %+v, ok %t; want %+v", data, got, ok, want)
		}
	}
}

// Whatever the fast decoder accepts, the general one must read in the same way.
func FuzzPlainPartitionState(f *testing.F) {
	seed(f, func(path string) bool { return strings.HasSuffix(path, "/state") }, ownState, `{"leader":1,"leader_epoch":2,"isr":[1]}`)
	for _, more := range []string{
		``, `,"leader":7`, `,"leader":null`, `,"leader":01`, `,"leader":1.0`, `,"Leader":7`, `,"isr":[]`, `,"isr":[[1]]`, `,"isr":null,"x":[1]`,
		`,"leader_recovery_state":1`, `,"version":{"leader":7}`, `,"x":"\"leader\":7"`, `,"isr":[1] `, `,"leader":4294967297`,
	} {
		f.Add([]byte(strings.TrimSuffix(kafkaState, "}") + more + "}"))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		got, ok := plainPartitionState(data)
		if want, err := readObject(data, readPartitionState); ok && (err != nil || !got.Equal(want)) {
			t.Errorf("%s: %+v, want %+v and error %v", data, got, want, err)
		}
	})
}

// A controller decodes the states of all partitions when it takes over, so the usual one must be cheap.
func TestUsualStateIsDecodedCheaply(t *testing.T) {
	race.Skip(t, "it counts allocations")
	data := []byte(kafkaState)
	allocations := testing.AllocsPerRun(100, func() {
		if _, err := DecodePartitionState(protocol.TopicPartition{Topic: "t"}, data); err != nil {
			t.Fatal(err)
		}
	})
	if allocations > 2 {
		t.Errorf("%v allocations, want at most 2", allocations)
	}
}
