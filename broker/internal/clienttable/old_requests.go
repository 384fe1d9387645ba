package clienttable

import (
	"fmt"

	"github.com/gracchus-mq/gracchus/protocol"
)

// This file records which applications use request versions that Kafka 4.0 has removed. The report about clients shows them, so
// that operators can find outdated libraries.

// kafka4Baseline has the lowest version of each request that Kafka 4.0 serves, where that is not 0. It is from the
// message schemas in kafka-clients 4.3.1, which say for each: "removed in Apache Kafka 4.0".
var kafka4Baseline = [...]int16{
	protocol.Produce:                 3,
	protocol.Fetch:                   4,
	protocol.ListOffsets:             1,
	protocol.OffsetCommit:            2,
	protocol.OffsetFetch:             1,
	protocol.CreateTopics:            2,
	protocol.DeleteTopics:            1,
	protocol.OffsetForLeaderEpoch:    2,
	protocol.WriteTxnMarkers:         1,
	protocol.DescribeAcls:            1,
	protocol.CreateAcls:              1,
	protocol.DeleteAcls:              1,
	protocol.DescribeConfigs:         1,
	protocol.AlterReplicaLogDirs:     1,
	protocol.DescribeLogDirs:         1,
	protocol.CreateDelegationToken:   1,
	protocol.RenewDelegationToken:    1,
	protocol.ExpireDelegationToken:   1,
	protocol.DescribeDelegationToken: 1,
}

// oldBit returns the bit that stands for a removed version in application.oldRequests. The removed versions of all keys
// are numbered consecutively, in the order of the keys. Versions count from 0, so a key's baseline is also the number of its removed
// versions. For example, Produce v0 to v2 have the bits 0 to 2, and Fetch v0 has bit 3. All of them fit into 64 bits.
func oldBit(key protocol.APIKey, version int16) uint64 {
	position := version
	for _, removed := range kafka4Baseline[:key] {
		position += removed
	}
	return 1 << position
}

// NoteVersion records the version of a request, if Kafka 4.0 has removed it.
func (c *Connection) NoteVersion(key protocol.APIKey, version int16) {
	if int(key) < len(kafka4Baseline) && version < kafka4Baseline[key] && version >= 0 {
		c.noteOld(key, version)
	}
}

func (c *Connection) noteOld(key protocol.APIKey, version int16) {
	a := c.application.Load()
	if a == nil {
		return
	}
	bit := oldBit(key, version)
	if a.oldRequests.Load()&bit == 0 { // reading first avoids a write to shared memory for each request
		a.oldRequests.Or(bit)
	}
}

// oldRequestNames returns the names of the versions in application.oldRequests.
func oldRequestNames(bits uint64) (names []string) {
	if bits == 0 {
		return nil
	}
	for i, baseline := range kafka4Baseline {
		key := protocol.APIKey(i)
		for version := range baseline {
			if bits&oldBit(key, version) != 0 {
				names = append(names, fmt.Sprintf("%v v%d", key, version))
			}
		}
	}
	return names
}
