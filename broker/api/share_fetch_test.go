package api

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/share"
	"github.com/gracchus-mq/gracchus/share/state"
)

// emptyShareStore has an empty state for each share-partition.
type emptyShareStore struct{ share.Store }

func (emptyShareStore) Read(_ state.Key, _ int32, done func(state.State, error)) {
	go done(state.State{}, nil)
}

func (emptyShareStore) Check(_ state.Key, _, _ int32, done func(bool, error)) { go done(false, nil) }

func (emptyShareStore) Write(_ state.Key, _ state.Update, done func(bool, error)) {
	go done(false, nil)
}

// newShareWorld returns a world that serves ShareFetch.
func newShareWorld(t *testing.T, limits server.Config) *world {
	return newWorldWith(t, limits, func(d *Deps) {
		settings, groups := groupconfig.Default(), share.GroupClient{View: d.View}
		shares, err := share.New(share.Config{
			BrokerID: self, MaxSessions: 100, MemoryBytes: 64 << 20, Decoders: 1, LetterWriters: 1,
			View: d.View, Replicas: d.Replicas, Store: emptyShareStore{}, Logger: d.Logger,
			Settings:       func(string) *groupconfig.Settings { return settings },
			GroupsWith:     func(func(*groupconfig.Queue) bool) []string { return nil },
			DescribeGroups: groups.Describe,
			SendClaim:      groups.Claim,
			PrepareLetters: func(context.Context, string, string) error { return errors.ErrUnsupported },
			Produce:        func(context.Context, protocol.TopicPartition, []byte, bool) error { return errors.ErrUnsupported },
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { shares.Stop(context.Background()) })
		d.Shares, d.Reporter = shares, fakeReports{}
	})
}

const shareMaxWait = 500 * time.Millisecond

// shareFetchFirst fetches the first partitions of t.
func shareFetchFirst(member int, epoch, partitions int32) *kmsg.ShareFetchRequest {
	topic := kmsg.ShareFetchRequestTopic{TopicID: topicID("t")}
	for i := range partitions {
		topic.Partitions = append(topic.Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: i})
	}
	return &kmsg.ShareFetchRequest{
		Version: 1, GroupID: new("g"), MemberID: new(fmt.Sprint("m", member)), ShareSessionEpoch: epoch, Topics: []kmsg.ShareFetchRequestTopic{topic},
		MaxWaitMillis: int32(shareMaxWait.Milliseconds()), MinBytes: 1, MaxBytes: 1 << 20, MaxRecords: 10, BatchSize: 10,
	}
}

// The server has memory for one of these requests at a time. They all wait side by side, so no member spins.
func TestIdleShareFetchesWaitWithLittleMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const members, partitions = 5, smallBody / 4
		w := newShareWorld(t, server.Config{WorkBytes: 1})
		w.lead("t", partitions, 0)
		begin := time.Now()
		for member := range members {
			c, req := w.connect(), shareFetchFirst(member, share.OpenEpoch, partitions)
			w.send(c, req, req.Version)
			synctest.Wait()
			go func() {
				resp := w.receive(c, req).(*kmsg.ShareFetchResponse)
				if took := time.Since(begin); resp.ErrorCode != 0 || took != shareMaxWait {
					t.Errorf("member %d: error code %d after %v, want none after %v", member, resp.ErrorCode, took, shareMaxWait)
				}
			}()
		}
		time.Sleep(2 * members * shareMaxWait)
	})
}

func TestShareFetchWithManyAcknowledgementsDoesNotWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newShareWorld(t, server.Config{})
		w.lead("t", maxWaitingAcks+1, 0)
		for partitions, want := range map[int32]time.Duration{maxWaitingAcks: shareMaxWait, maxWaitingAcks + 1: 0} {
			member := int(partitions)
			call[*kmsg.ShareFetchResponse](w, 1, shareFetchFirst(member, share.OpenEpoch, partitions))
			req := shareFetchFirst(member, 1, partitions)
			acks := &req.Topics[0].Partitions[0].AcknowledgementBatches
			*acks = append(*acks, kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{AcknowledgeTypes: []int8{1}})
			begin := time.Now()
			resp := call[*kmsg.ShareFetchResponse](w, 1, req)
			if took := time.Since(begin); resp.ErrorCode != 0 || took != want {
				t.Errorf("%d partitions: error code %d after %v, want none after %v", partitions, resp.ErrorCode, took, want)
			}
		}
	})
}
