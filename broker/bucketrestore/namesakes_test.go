package bucketrestore

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/broker/backup"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/producerstate"
	"github.com/gracchus-mq/gracchus/storage/remote"
	"github.com/gracchus-mq/gracchus/storage/remote/objects"
	"github.com/gracchus-mq/gracchus/tiering/heartbeat"
)

// copyIn writes segments of topic t as a copy of a bucket does: now, but with the manifests of earlier uploads.
func (s *site) copyIn(id protocol.TopicID, uploadedMS ...int64) {
	for i, ms := range uploadedMS {
		offset := int64(i)
		_, err := s.from.store.Upload(s.t.Context(), &remote.Segment{
			Partition: &remote.Partition{TopicPartition: protocol.TopicPartition{Topic: "t"}, TopicID: id}, ID: remote.SegmentID{1},
			Start: offset, End: offset, Broker: 1, EventTimestamp: ms, Epochs: []remote.Epoch{{Start: offset}},
		}, objects.Files{
			Log: io.NewSectionReader(strings.NewReader("records"), 0, 7), Epochs: []byte("0\n1\n0 0\n"), Snapshot: producerstate.New(time.Hour).Encode(),
		})
		s.must(err)
		time.Sleep(5 * time.Minute)
	}
}

func (s *site) copyBeat(broker int, ms int64, id protocol.TopicID) {
	s.put(fmt.Sprintf("%sold/%d.json", heartbeat.Folder, broker),
		fmt.Sprintf(`{"version":1,"broker":%d,"timestampMs":%d,"stopped":true,"partitions":{"%v":1}}`, broker, ms, id))
	time.Sleep(5 * time.Minute)
}

func (s *site) makePlan() (*Plan, error) {
	s.must(s.from.list(s.t.Context()))
	znodes, err := backup.NewTieredRestore(&backup.Existing{}, nil)
	s.must(err)
	settings, _, err := config.Parse(map[string]string{"zookeeper.connect": "embedded", "log.dirs": s.t.TempDir()})
	s.must(err)
	return makePlan(s.t.Context(), s.from, &target{znodes: znodes, settings: settings})
}

func inBubble(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, test) })
}

func TestTwoTopicsWithOneName(t *testing.T) {
	var asks protocol.TopicID
	deleted, successor := topicID, otherID
	both := func(s *site) { s.copyIn(successor, 30, 40); s.copyIn(deleted, 10, 20) }
	for name, c := range map[string]struct {
		prepare func(*site)
		topics  string
		want    protocol.TopicID
	}{
		"the deleted topic was copied last":  {both, "", successor},
		"the deleted topic was copied first": {func(s *site) { s.copyIn(deleted, 10, 20); s.copyIn(successor, 30, 40) }, "", successor},
		"the higher id was deleted":          {func(s *site) { s.copyIn(topicID, 30); s.copyIn(otherID, 10) }, "", topicID},
		"by name":                            {both, "t", successor},
		"by id":                              {both, deleted.String(), deleted},
		"a broker missed the deletion":       {func(s *site) { both(s); s.copyBeat(1, 50, successor); s.copyBeat(2, 20, deleted) }, "", successor},
		"a heartbeat disagrees":              {func(s *site) { both(s); s.copyBeat(1, 25, deleted) }, "", asks},
		"both were in use at once":           {func(s *site) { s.copyIn(successor, 20, 40); s.copyIn(deleted, 10, 30) }, "", asks},
		"the successor has no manifest":      {func(s *site) { s.upload(successor, 0); s.copyIn(deleted, 10) }, "", asks},
		"a manifest has no time":             {func(s *site) { s.copyIn(successor, 0); s.copyIn(deleted, 10) }, "", asks},
		"the operator answers":               {func(s *site) { s.copyIn(successor, 20); s.copyIn(deleted, 10, 30) }, successor.String(), successor},
	} {
		inBubble(t, name, func(t *testing.T) {
			s := newSite(t)
			c.prepare(s)
			s.from.options.Topics = strings.Fields(c.topics)
			switch plan, err := s.makePlan(); {
			case c.want == asks:
				for _, part := range []string{"--topics", deleted.String(), successor.String()} {
					if !strings.Contains(fmt.Sprint(err), part) {
						t.Errorf("got %v, want an error with %s", err, part)
					}
				}
			case err != nil:
				t.Error(err)
			case len(plan.Topics) != 1 || plan.Topics[0].ID != c.want.String() || !plan.has(reasonSameName):
				t.Errorf("the plan skips %+v", plan.Skipped)
			}
		})
	}
}

func TestHeartbeatsInACopy(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func(*site)
		mayRun  bool
	}{
		"the heartbeat was copied first":  {func(s *site) { s.copyBeat(1, 2000, topicID); s.copyIn(topicID, 1000) }, false},
		"Kafka took the broker's id over": {func(s *site) { s.copyIn(topicID, 900_000); s.copyBeat(1, 2000, topicID) }, true},
	} {
		inBubble(t, name, func(t *testing.T) {
			s := newSite(t)
			c.prepare(s)
			plan, err := s.makePlan()
			s.must(err)
			if err := s.from.checkUnused(t.Context(), plan); (err != nil) != c.mayRun {
				t.Errorf("got %v", err)
			}
		})
	}
}
