package hostile

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A neighbour is a well-behaved client. It repeatedly produces a record and fetches it, at a
// steady pace.
type neighbour struct {
	v    *victim
	stop chan struct{}
	done sync.WaitGroup
	took []time.Duration
	err  error
}

const pace = 10 * time.Millisecond

// Limits of the neighbour's delay. The median and the 95th percentile are compared with those
// before the attack. The last value is the limit of a single round. On two cores with up to
// eight times their load, the measured values were 4, 55 and 1,860 ms. An earlier broker let
// computations use all processors, and one limit blocked all clients that waited for memory for
// responses. With it, the median was 8 to 19 ms and the 95th percentile 100 to 350 ms.
const (
	noticedHalf = 10 * time.Millisecond
	noticed     = 150 * time.Millisecond
	noticedOnce = 5 * time.Second
)

func (v *victim) neighbour() *neighbour {
	n := &neighbour{v: v, stop: make(chan struct{})}
	c := v.dial()
	n.done.Go(func() {
		defer c.Close()
		tick := time.NewTicker(pace)
		defer tick.Stop()
		for {
			select {
			case <-n.stop:
				return
			case <-tick.C:
			}
			begin := time.Now()
			c.SetDeadline(begin.Add(patience)) // an attack may take longer than one deadline
			if n.err = n.once(c); n.err != nil {
				return
			}
			n.took = append(n.took, time.Since(begin))
		}
	})
	return n
}

func (n *neighbour) once(c net.Conn) error {
	produce := produceTo("t", batch(0, []byte("neighbour")))
	produce.SetVersion(9)
	response, err := ask(c, frame(produce))
	if err != nil {
		return fmt.Errorf("produce: %w", err)
	}
	answer := kmsg.NewPtrProduceResponse()
	answer.SetVersion(9)
	if err := answer.ReadFrom(response[1:]); err != nil {
		return err
	}
	p := answer.Topics[0].Partitions[0]
	if p.ErrorCode != 0 {
		return fmt.Errorf("produce: error code %d", p.ErrorCode)
	}
	fetch := kmsg.NewPtrFetchRequest()
	fetch.SetVersion(11)
	fetch.MaxWaitMillis, fetch.MinBytes, fetch.MaxBytes, fetch.SessionEpoch = 1000, 1, 1<<20, -1
	part := kmsg.NewFetchRequestTopicPartition()
	part.FetchOffset, part.PartitionMaxBytes = p.BaseOffset, 1<<20
	fetch.Topics = []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{part}}}
	if response, err = ask(c, frame(fetch)); err != nil {
		return fmt.Errorf("fetch: %w", err)
	}
	fetched := kmsg.NewPtrFetchResponse()
	fetched.SetVersion(11)
	if err := fetched.ReadFrom(response); err != nil {
		return err
	}
	if len(fetched.Topics[0].Partitions[0].RecordBatches) == 0 {
		return errors.New("fetch: no records")
	}
	return nil
}

// end stops the neighbour and returns the latency of its rounds.
func (n *neighbour) end() latency {
	n.v.t.Helper()
	close(n.stop)
	n.done.Wait()
	if n.err != nil || len(n.took) == 0 {
		n.v.t.Fatalf("the neighbour failed after %d rounds: %v", len(n.took), n.err)
	}
	slices.Sort(n.took)
	return latency{half: n.took[len(n.took)/2], most: n.took[len(n.took)*95/100], slowest: n.took[len(n.took)-1]}
}

// latency has the median, the 95th percentile, and the maximum.
type latency struct{ half, most, slowest time.Duration }

func (l latency) String() string {
	return fmt.Sprintf("%v (half), %v (19 of 20), %v (all)", l.half.Round(10*time.Microsecond), l.most.Round(10*time.Microsecond), l.slowest.Round(time.Millisecond))
}
