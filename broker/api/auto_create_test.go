package api

import (
	"fmt"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/topics"
)

func creating(names ...string) *kmsg.MetadataRequest {
	req := metadataFor(names...)
	req.AllowAutoTopicCreation = true
	return req
}

// Metadata requests wait for a topic that one of them has created, or is creating.
func TestMetadataWaitsForNewTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		req, began := creating("new"), time.Now()
		results := []error{topics.ErrBeingCreated, nil, kerr.TopicAlreadyExists}
		var conns []net.Conn
		for _, result := range results {
			w.topics.err = result
			c := w.dial(w.clients)
			defer c.Close()
			w.send(c, req, 12)
			synctest.Wait()
			conns = append(conns, c)
		}
		w.lead("new", 2, 0)
		for i, c := range conns {
			topic := w.receive(c, req).(*kmsg.MetadataResponse).Topics[0]
			if topic.ErrorCode != 0 || len(topic.Partitions) != 2 || time.Since(began) > 0 {
				t.Errorf("creation ended with %v: after %v the topic is %+v, want two partitions at once", results[i], time.Since(began), topic)
			}
		}
	})
}

// The wait is short. A topic that does not appear, or that is being deleted, delays no later request.
func TestWaitForNewTopicIsLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		for _, c := range []struct {
			topic  string
			result error
			want   *kerr.Error
			wait   time.Duration
		}{
			{"stuck", nil, kerr.LeaderNotAvailable, maxCreationWait},
			{"stuck", kerr.TopicAlreadyExists, kerr.LeaderNotAvailable, 0},
			{"deleted", kerr.TopicAlreadyExists, kerr.LeaderNotAvailable, 0},
			{"blocked", kerr.UnknownTopicOrPartition, kerr.UnknownTopicOrPartition, 0}, // by a restore
			{"bad name", nil, kerr.InvalidTopicException, 0},
			{"refused", kerr.InvalidReplicationFactor, kerr.InvalidReplicationFactor, 0},
		} {
			w.topics.err = c.result
			began := time.Now()
			got := call[*kmsg.MetadataResponse](w, 12, creating(c.topic)).Topics[0].ErrorCode
			if took := time.Since(began); got != c.want.Code || took != c.wait {
				t.Errorf("%s, %v: error code %d after %v, want %d after %v", c.topic, c.result, got, took, c.want.Code, c.wait)
			}
		}
	})
}

// Requests that wait for new topics do not take the turns of other Metadata requests.
func TestWaitForNewTopicDelaysNoOtherClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.lead("old", 1, 0)
		began := time.Now()
		for i := range 40 {
			c := w.dial(w.clients)
			defer c.Close()
			w.send(c, creating(fmt.Sprint("new", i)), 12)
			synctest.Wait()
		}
		c := w.dial(w.clients)
		defer c.Close()
		req := metadataFor("old")
		w.send(c, req, 12)
		if code := w.receive(c, req).(*kmsg.MetadataResponse).Topics[0].ErrorCode; code != 0 || time.Since(began) > 0 {
			t.Errorf("error code %d after %v, want a response at once", code, time.Since(began))
		}
	})
}
