package fetch

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/security/acl"
)

func TestSpareSetLastsAsLongAsItsConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(map[string]int{"t": 2})
		m, p := c.manager(t, 10), c.partitions["t"][1]
		connection, disconnect := context.WithCancel(t.Context())
		for offset := range int64(3) {
			req := request(0, FinalEpoch, all("t", 2, 0)...)
			req.MaxWait, req.Partitions[1].Offset = time.Minute, offset
			result := waits(m, connection, req)
			synctest.Wait()
			p.append(1)
			got, took := result()
			expect(t, got, "t-0:0 t-1:1 ")
			got.Recycle()
			if took != 0 || c.lookups != 2 {
				t.Errorf("offset %d: the fetch took %v after %d look-ups, want no time and 2", offset, took, c.lookups)
			}
		}
		disconnect()
		synctest.Wait()
		if len(p.watches) != 0 || len(m.spares.byConnection) != 0 || m.spares.cost != 0 {
			t.Errorf("%d watches and %d sets with a cost of %d are left, want none", len(p.watches), len(m.spares.byConnection), m.spares.cost)
		}
	})
}

func TestSpareSetHidesNoChange(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*fakeCluster, *Request)
		want   string
	}{
		"order":            {func(_ *fakeCluster, r *Request) { slices.Reverse(r.Partitions) }, "t-1:5 t-0:0 "},
		"fewer partitions": {func(_ *fakeCluster, r *Request) { r.Partitions = r.Partitions[:1] }, "t-0:0 "},
		"rights": {
			func(_ *fakeCluster, r *Request) { r.Subject = acl.Subject{} },
			"t-0:0!TOPIC_AUTHORIZATION_FAILED t-1:0!TOPIC_AUTHORIZATION_FAILED ",
		},
		"replaced partition": {func(c *fakeCluster, _ *Request) {
			c.partitions["t"][1].err = kerr.UnknownTopicOrPartition
			c.partitions["t"][1] = &fakePartition{hw: 2}
		}, "t-0:0 t-1:2 "},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(map[string]int{"t": 2})
			c.partitions["t"][1].append(5)
			m, req := c.manager(t, 10), request(0, FinalEpoch, all("t", 2, 0)...)
			for range 2 {
				expect(t, fetch(m, t.Context(), req), "t-0:0 t-1:5 ")
			}
			test.change(c, req)
			for range 2 {
				expect(t, fetch(m, t.Context(), req), test.want)
			}
			if n := len(c.partitions["t"][0].watches); n > 1 {
				t.Errorf("%d watches, want at most 1", n)
			}
		})
	}
}

func TestSpareSetsAreBounded(t *testing.T) {
	const partitions = maxSpareCost / 2
	m := newCluster(map[string]int{"t": partitions}).manager(t, 10)
	other, disconnect := context.WithCancel(t.Context())
	defer disconnect()
	for _, connection := range []context.Context{t.Context(), other} {
		fetch(m, connection, request(0, FinalEpoch, all("t", partitions, 0)...))
	}
	if n := len(m.spares.byConnection); n != 1 {
		t.Errorf("%d sets are kept, want 1", n)
	}
}
