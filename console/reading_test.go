package console

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/admintest"
	"github.com/gracchus-mq/gracchus/internal/sys/progress"
)

// A reading of a large cluster takes longer than a page waits. It goes on, and a later page gets it.
func TestLongReadingOutlastsItsPage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c cached[int]
		readings := 0
		page := func() (int, error) {
			ctx, cancel := context.WithTimeout(t.Context(), pageTimeout)
			defer cancel()
			return c.get(ctx, keepTime, func(ctx context.Context) (int, error) {
				readings++
				for range progress.Chunks(ctx, "reading topics", make([]int, 4), 1) {
					time.Sleep(stepTimeout - time.Second)
				}
				return readings, ctx.Err()
			})
		}
		_, err := page()
		if p, _ := errors.AsType[problem](err); !p.reloads || !strings.HasPrefix(p.text, "Reading topics: 1 of 4.") {
			t.Fatalf("the first page has %#v", err)
		}
		time.Sleep(30 * time.Second)
		if n, err := page(); n != 1 || err != nil {
			t.Errorf("a later page has reading %d, %v", n, err)
		}
		time.Sleep(time.Minute)
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.kept != nil {
			t.Error("the reading is kept for ever")
		}
	})
}

func TestUsersReadALargeClusterInTurns(t *testing.T) {
	for partitions, turns := range map[int]time.Duration{1000: 1, 1_000_000: 8} {
		synctest.Test(t, func(t *testing.T) {
			memory, begun := newMemoryBudget(192<<20, func() int { return partitions }), time.Now()
			var users sync.WaitGroup
			for range 8 {
				r := &request{memory: memory, session: &session{}}
				users.Go(func() {
					_, err := r.session.overview.getWithAdmission(t.Context(), r.memory.admit, 0, func(ctx context.Context) (*overview, error) {
						time.Sleep(time.Second)
						return nil, ctx.Err()
					})
					if err != nil {
						t.Error(err)
					}
				})
			}
			users.Wait()
			if got := time.Since(begun) / time.Second; got != turns || memory.Used() != 0 {
				t.Errorf("%d partitions: %d turns, and %d bytes are still used", partitions, got, memory.Used())
			}
		})
	}
}

// consoleOfMock starts a mock, and returns an open console for it.
func consoleOfMock(t *testing.T, mock *admintest.Cluster, cfg Config) *Console {
	t.Cleanup(mock.Stop)
	if err := mock.Start(); err != nil {
		t.Fatal(err)
	}
	cfg.Open = true
	cfg.Connect = func(_ context.Context, _, _ string, options ...kgo.Opt) (*kgo.Client, error) {
		return kgo.NewClient(slices.Concat(ClientOptions(), options, []kgo.Opt{kgo.SeedBrokers(mock.Address())})...)
	}
	c := New(cfg)
	t.Cleanup(c.Close)
	return c
}

// The metadata of a million partitions takes a quarter of a small broker's memory, so no page may read it outside the budget.
func TestAllMetadataIsReadWithinTheBudget(t *testing.T) {
	var console atomic.Pointer[Console]
	var within, outside atomic.Int32
	mock := &admintest.Cluster{Size: admintest.Size{Brokers: 3, Topics: 2, PartitionsPerTopic: 1, Groups: 1}}
	mock.Hook = func(_ int, req kmsg.Request) {
		if metadata, ok := req.(*kmsg.MetadataRequest); !ok || metadata.Topics != nil {
			return
		}
		if console.Load().memory.Used() > 0 {
			within.Add(1)
		} else {
			outside.Add(1)
		}
	}
	c := consoleOfMock(t, mock, Config{Actions: true, Partitions: func() int { return 1_000_000 }})
	console.Store(c)
	// Problems comes first, because any other page would start the checks in the background.
	for _, path := range []string{"/problems", "/", "/groups", "/relays", "/actions/delete-topic?topic=" + admintest.TopicName(1)} {
		c.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "http://localhost"+path, nil))
		if in, out := within.Swap(0), outside.Swap(0); in == 0 || out > 0 {
			t.Errorf("%s has read all metadata %d times within the budget, and %d times outside", path, in, out)
		}
	}
}

// The pages of a cluster with ten times the topics, groups and ACLs are no larger, and need few more requests.
func TestPagesOfALargeCluster(t *testing.T) {
	paths := []string{"/problems", "/", "/topics", "/groups", "/relays", "/acls"} // after Problems, no page starts the checks
	measure := func(n int) (bytes, requests []int) {
		mock := &admintest.Cluster{Size: admintest.Size{Brokers: 3, Topics: n, PartitionsPerTopic: 1, Groups: n, ACLs: n}}
		partitions := func() int { return 100 * n } // so that the second cluster counts as large
		c := consoleOfMock(t, mock, Config{Partitions: partitions})
		for _, path := range paths {
			page := httptest.NewRecorder()
			c.ServeHTTP(page, httptest.NewRequest(http.MethodGet, path, nil))
			if page.Code != http.StatusOK {
				t.Fatalf("%s: %s", path, page.Body)
			}
			bytes, requests = append(bytes, page.Body.Len()), append(requests, mock.Requests())
		}
		return bytes, requests
	}
	smallBytes, smallRequests := measure(2 * rowsPerPage)
	bytes, requests := measure(20 * rowsPerPage)
	for i, path := range paths {
		if bytes[i] > smallBytes[i]*11/10 || requests[i] > smallRequests[i]+30 {
			t.Errorf("%s: %d bytes from %d requests, and for a tenth %d from %d", path, bytes[i], requests[i], smallBytes[i], smallRequests[i])
		}
	}
}

// A long reading is kept for long, so it must not be one that began before an action.
func TestReadingFromBeforeAnActionIsNotKept(t *testing.T) {
	var s session
	for want := 1; want <= 2; want++ {
		got, err := s.groups.get(t.Context(), time.Hour, func(context.Context) (*groupList, error) {
			s.dropCaches()
			return &groupList{Notes: make([]string, want)}, nil
		})
		if err != nil || len(got.Notes) != want {
			t.Errorf("page %d has reading %d, %v", want, len(got.Notes), err)
		}
	}
}

func TestPageAfterAnActionGetsNoEarlierReading(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c cached[int]
		var pages sync.WaitGroup
		proceed := make(chan struct{})
		page := func(want int) {
			got, err := c.get(t.Context(), time.Hour, func(context.Context) (int, error) {
				<-proceed
				return want, nil
			})
			if got != want || err != nil {
				t.Errorf("page %d has reading %d, %v", want, got, err)
			}
		}
		pages.Go(func() { page(1) })
		synctest.Wait()
		c.forget()
		pages.Go(func() { page(2) })
		synctest.Wait()
		close(proceed)
		pages.Wait()
	})
}
