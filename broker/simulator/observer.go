package simulator

import (
	"fmt"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// Observer asks brokers for the end offsets of the main topic. It checks that an end offset never decreases, and that no two
// brokers respond for one leader epoch.
type Observer struct {
	cluster *Cluster

	mu        sync.Mutex
	epochs    [MainPartitionCount]int32 // the newest leader epoch that a response had
	latest    [MainPartitionCount]int64 // the highest end that was reported
	responses int                       // the number of reported ends
}

// NewObserver returns an observer that has not asked yet.
func NewObserver(c *Cluster) *Observer { return &Observer{cluster: c} }

// Ends returns the highest end offset that was reported for each partition.
func (o *Observer) Ends() [MainPartitionCount]int64 {
	_, latest := o.known()
	return latest
}

// Summary says how much the observer has seen.
func (o *Observer) Summary() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return fmt.Sprintf("%d ends reported, %d leaderships", o.responses, o.cluster.roles.leaderships())
}

// told records the leaders in a response of a broker.
func (o *Observer) told(found []LeaderAndEpoch) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for p, at := range found {
		if at.Leader > 0 {
			o.cluster.roles.sawLeader(at.Leader, leadership{MainPartition(int32(p)), at.Epoch})
		}
		o.epochs[p] = max(o.epochs[p], at.Epoch)
	}
}

func (o *Observer) known() (epochs [MainPartitionCount]int32, latest [MainPartitionCount]int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.epochs, o.latest
}

// ended checks end offsets in a response. floor was the highest known one when the request was
// sent.
func (o *Observer) ended(broker int32, ends []reportedEnd, floor [MainPartitionCount]int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for p, end := range ends {
		if end.offset < 0 {
			continue
		}
		o.responses++
		o.cluster.roles.sawLeader(broker, leadership{MainPartition(int32(p)), end.epoch})
		o.epochs[p] = max(o.epochs[p], end.epoch)
		if end.offset < floor[p] {
			o.cluster.Violation("broker %d says in epoch %d that partition %d ends at %d, after a response of %d",
				broker, end.epoch, p, end.offset, floor[p])
		}
		o.latest[p] = max(o.latest[p], end.offset)
	}
}

// Run asks one broker for end offsets until stop is closed. As clients do, it sends the latest leader epoch of any response. So a
// leader that has not learnt of its successor reports no offset.
func (o *Observer) Run(broker int32, stop <-chan struct{}) {
	w := o.cluster.NewWire()
	defer w.Close()
	rnd := o.cluster.Random(2000 + uint64(broker))
	for !async.IsClosed(stop) {
		epochs, floor := o.known()
		ends, again, err := w.listEnds(broker, epochs[:])
		if err == nil {
			o.ended(broker, ends, floor)
		}
		if again {
			if found, err := w.Leaders(broker); err == nil {
				o.told(found)
			}
			continue
		}
		time.Sleep(time.Duration(20+rnd.IntN(300)) * time.Millisecond)
	}
}
