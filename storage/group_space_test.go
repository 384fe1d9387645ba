package storage

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

func TestGroupsUseHalfOfTheReserve(t *testing.T) {
	for _, topic := range []string{protocol.ConsumerOffsetsTopic, protocol.ShareGroupStateTopic} {
		synctest.Test(t, func(t *testing.T) {
			mem := vfstest.NewMem()
			s := started(t, reserving("/a"), mem)
			defer stop(t, s)
			log, state := mustCreate(t, s, tp(topic+"-lookalike", 0)), mustCreate(t, s, tp(topic, 0))
			cfg := smallTopic()
			cfg.SegmentBytes = 1 << 30
			state.SetConfig(cfg)
			mem.SetCapacity(mem.Used() + 100<<10)
			fillUp(t, log)
			fillUp(t, state)
			if size, left := state.Size(), reserveSize(t, mem, "/a"); size < 256<<10 || left != 1<<20 {
				t.Errorf("%s has got %d bytes, and the reserve has %d left", topic, size, left)
			}
			// This is too little to end the full state.
			mem.SetCapacity(mem.Used() + 1<<20)
			time.Sleep(2 * fullCheckInterval)
			if err := appendOne(state); err != nil {
				t.Errorf("append to %s with some room: %v", topic, err)
			}
			if err := appendOne(log); !vfs.IsNoSpace(err) {
				t.Errorf("append to another topic: error %v, want no room", err)
			}
		})
	}
}
