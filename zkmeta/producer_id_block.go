package zkmeta

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
)

// ProducerIDBlockPath holds the last allocated block of producer ids. The node must exist.
// It has no data until the first block is allocated.
const ProducerIDBlockPath = "/latest_producer_id_block"

// ProducerIDBlockSize is the number of ids in a block. It is the same in all brokers.
const ProducerIDBlockSize = 1000

// MovedProducerIDs is a lower bound of the new producer ids in a cluster with mirrors. A mirror brings batches with the
// producer ids of another cluster, and new ids must differ from those. So the cluster moves its next id to a random point above
// this bound, which no cluster reaches by counting from 0.
const MovedProducerIDs = 1 << 52

// RandomProducerID returns such a point, between 2⁵² and 2⁵³. It leaves out the lowest and the highest sixteenth of that
// range, so that the ids around the result are in the range, too.
func RandomProducerID() int64 {
	const (
		rangeSize = MovedProducerIDs // 2⁵³ − 2⁵²
		margin    = rangeSize / 16
	)
	return MovedProducerIDs + margin + rand.Int64N(rangeSize-2*margin)
}

// ProducerIDBlock is a range of producer ids that is allocated to one broker.
type ProducerIDBlock struct {
	BrokerID int32
	First    int64
	Last     int64 // inclusive
}

// ErrProducerIDsExhausted is returned when no block of ids is left.
var ErrProducerIDsExhausted = errors.New("zkmeta: all producer ids are used up")

// next returns the block after b, for a broker. If b is nil, it returns the first block.
func (b *ProducerIDBlock) next(brokerID int32) (ProducerIDBlock, error) {
	if b == nil {
		return ProducerIDBlock{BrokerID: brokerID, First: 0, Last: ProducerIDBlockSize - 1}, nil
	}
	if b.Last > math.MaxInt64-ProducerIDBlockSize {
		return ProducerIDBlock{}, ErrProducerIDsExhausted
	}
	return ProducerIDBlock{BrokerID: brokerID, First: b.Last + 1, Last: b.Last + ProducerIDBlockSize}, nil
}

// Encode returns the data of the node at ProducerIDBlockPath. Both bounds are strings, as in Kafka.
func (b ProducerIDBlock) Encode() ([]byte, error) {
	if b.BrokerID < 0 || b.First < 0 || b.Last < b.First {
		return nil, fmt.Errorf("producer id block %d..%d of broker %d is invalid", b.First, b.Last, b.BrokerID)
	}
	return encodeJSON(struct {
		Version int    `json:"version"`
		Broker  int32  `json:"broker"`
		First   string `json:"block_start"`
		Last    string `json:"block_end"`
	}{Version: 1, Broker: b.BrokerID, First: strconv.FormatInt(b.First, 10), Last: strconv.FormatInt(b.Last, 10)})
}

// DecodeProducerIDBlock reads the node's data, which must not be nil. The error is
// a *MalformedError.
func DecodeProducerIDBlock(data []byte) (ProducerIDBlock, error) {
	return decode(ProducerIDBlockPath, data, func(r reader) ProducerIDBlock {
		bound := func(key string) int64 {
			id, err := strconv.ParseInt(field[string](r, key), 10, 64)
			r.fail(err)
			return id
		}
		b := ProducerIDBlock{BrokerID: field[int32](r, "broker"), First: bound("block_start"), Last: bound("block_end")}
		if b.First < 0 || b.Last < b.First {
			r.failf("block %d..%d is invalid", b.First, b.Last)
		}
		return b
	})
}
