package txn

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/coordinator/coordinatortest"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// TestCrashBetweenEveryTwoSteps stops a coordinator after each durable step of a transaction: its
// own records and the markers in partitions. Another coordinator takes over. All partitions must
// end with the same result, which is the one that the producer was told.
func TestCrashBetweenEveryTwoSteps(t *testing.T) {
	for _, how := range []string{"commit", "abort", "fence", "time out"} {
		t.Run(how, func(t *testing.T) {
			for steps := 0; ; steps++ {
				reached := 0
				synctest.Test(t, func(t *testing.T) { reached = crashAfter(t, how, steps) })
				if reached < steps {
					if reached < 7 { // Init, Add, Prepare, three markers, Complete
						t.Errorf("the transaction has %d steps, want at least 7", reached)
					}
					return
				}
				if t.Failed() {
					t.Fatalf("the test failed with a crash after %d steps", steps)
				}
			}
		})
	}
}

// crashAfter returns how many steps there were.
func crashAfter(t *testing.T, how string, steps int) (reached int) {
	log, b := coordinatortest.New(), newBrokers()
	b.leads(1, "t-0", "u-0")
	b.leads(2, "t-1")
	var mu sync.Mutex
	left := steps
	step := func() bool {
		mu.Lock()
		defer mu.Unlock()
		if left == 0 {
			return false
		}
		left--
		reached++
		return true
	}
	log.Appended = func(int32, record.Batch) bool { return step() }
	b.written = func(protocol.TopicPartition, string) bool { return step() }

	x := idIn(1)
	first := newLab(t, log, b)
	first.leads(1, 1)
	synctest.Wait()
	told := begin(first, x, how)
	// The first coordinator writes nothing more, as after a crash.
	first.follows(1, 2)
	first.stop()
	log.Appended, b.written = nil, nil

	second := newLab(t, log, b)
	defer second.stop()
	second.nextID.Store(5000)
	second.leads(1, 3)
	time.Sleep(2 * time.Minute) // who was promised nothing is aborted by then
	result := ""
	for _, p := range []string{"t-0", "t-1", "u-0"} {
		marker := lastMarker(b, p)
		if result == "" {
			result = marker
		}
		if marker != result {
			t.Errorf("%s ends with %q, but other partitions with %q", p, marker, result)
		}
	}
	outcome := map[string]string{"commit 1000/0": "commit", "abort 1000/0": "abort", "abort 1000/1": "abort"}[result]
	switch {
	case outcome == "" && result != "":
		t.Errorf("the partitions have the unexpected marker %q", result)
	case told == "added" && outcome != "abort", told == "commit" && outcome != "commit", told == "abort" && outcome != "abort":
		t.Errorf("the client was told %q, but the transaction ended with %q", told, result)
	}
	if s := second.state(x); outcome == "commit" && s != "CompleteCommit 1000/0" || outcome == "abort" && !strings.HasPrefix(s, "CompleteAbort") && !strings.HasPrefix(s, "Empty") {
		t.Errorf("the state is %s after the marker %q", s, result)
	}
	return reached
}

// begin sends the requests of a client until one is not answered. It returns the last answer.
func begin(l *lab, x, how string) (told string) {
	r := l.init(fromNothing(x))
	synctest.Wait()
	if len(r) == 0 {
		return "nothing"
	}
	pid, epoch := int64(1000), int16(0)
	e := l.add(x, pid, epoch, "t-0", "t-1", "u-0")
	synctest.Wait()
	if len(e) == 0 {
		return "nothing"
	}
	told = "added"
	switch how {
	case "fence":
		l.init(fromNothing(x))
	case "time out":
		time.Sleep(80 * time.Second)
	default:
		e = l.end(x, pid, epoch, how == "commit")
		synctest.Wait()
		if len(e) == 1 {
			told = how
		}
		return told
	}
	synctest.Wait()
	return told
}

func lastMarker(b *brokers, partition string) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	list := b.markers[partitionsNamed(partition)[0]]
	if len(list) == 0 {
		return ""
	}
	for _, m := range list {
		if m != list[0] {
			return fmt.Sprint("both ", list)
		}
	}
	return list[len(list)-1]
}
