package controller

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// A request that was made in one term is not handled in the next. Its caller already got
// NotController.
func TestRequestsOfAnEndedTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, nil)
		defer tc.close()
		tc.startController()
		synctest.Wait()
		current := tc.controller.activeTerm()
		ended, end := context.WithCancel(tc.ctx)
		end()
		past := &activeTerm{claim: current.claim, ctx: ended}
		alterations := make(chan alterPartitionResponse, 1)
		served := false
		tc.controller.inbox.put(func(e *events) {
			e.alterPartitions = append(e.alterPartitions, &alterPartitionRequest{term: past, broker: 1, done: alterations})
			e.requests = append(e.requests, &loopRequest{past, func(*term) error { served = true; return nil }})
		})
		synctest.Wait()
		if served || len(alterations) > 0 {
			t.Errorf("after the end of the term: request served %v, ISR changes %v; want neither", served, len(alterations) > 0)
		}
	})
}

// A caller whose context ends gets an error at once, and its request has no effect.
func TestRequestTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, nil)
		defer tc.close()
		tc.startController()
		synctest.Wait()
		tc.disconnect(true) // the loop now waits for ZooKeeper
		if err := tc.createTopic("t", [][]int32{{1}}, nil); err != nil {
			t.Fatal(err)
		}
		tc.controller.inbox.put(func(e *events) { e.topics = true })
		synctest.Wait()
		ctx, cancel := context.WithTimeout(tc.ctx, time.Second)
		defer cancel()
		if _, err := tc.controller.ControlledShutdown(ctx, 1, AnyBrokerEpoch); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("error %v, want the context's deadline", err)
		}
		tc.disconnect(false)
		time.Sleep(2 * time.Second)
		if err := tc.createTopic("u", [][]int32{{1}}, nil); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		tc.checkSettled(t.Errorf) // after a controlled shutdown the topics would have no leader
		if _, err := tc.controller.ControlledShutdown(tc.ctx, 7, AnyBrokerEpoch); !errors.Is(err, kerr.BrokerNotAvailable) {
			t.Errorf("error %v, want BrokerNotAvailable", err)
		}
	})
}
