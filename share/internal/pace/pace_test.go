package pace

import (
	"testing"
	"time"
)

const lock = 15 * time.Second

// member takes as many records as it may, and acknowledges them together.
type member struct {
	Pace
	now        time.Duration
	delay      time.Duration // of the network, for each round
	concurrent int64         // jobs at a time; 0 means 1
}

// work works for some rounds, and returns their sizes.
func (m *member) work(rounds int, job time.Duration, accept bool) (sizes []int64) {
	for range rounds {
		size, atOnce := min(m.Limit(m.now), 500), max(m.concurrent, 1)
		m.Delivered(size, m.now)
		m.now += m.delay + job*time.Duration((size+atOnce-1)/atOnce)
		if accept {
			m.Accepted()
		}
		m.Observe(0, lock, m.now)
		sizes = append(sizes, size)
	}
	return sizes
}

func TestLimitFollowsThePace(t *testing.T) {
	for name, c := range map[string]struct {
		member      member
		job         time.Duration
		fails       bool
		rounds      int
		least, most float64 // the average of the next 100 rounds
	}{
		"slow":           {job: time.Second, least: 1, most: 1},
		"20 ms":          {job: 20 * time.Millisecond, least: 1, most: 1.02},
		"20 ms, later":   {job: 20 * time.Millisecond, rounds: 1100, least: 1, most: 1},
		"1 ms":           {job: time.Millisecond, rounds: 5, least: 100, most: 150},
		"fast":           {member: member{delay: time.Millisecond}, rounds: 5, least: 500, most: 500},
		"fast and far":   {member: member{delay: 80 * time.Millisecond}, rounds: 60, least: 500, most: 500},
		"concurrent":     {member: member{concurrent: 16}, job: 100 * time.Millisecond, rounds: 40, least: 12, most: 32},
		"a short outage": {member: member{delay: time.Millisecond}, fails: true, least: 1, most: 4},
		"a long outage":  {member: member{delay: time.Millisecond}, fails: true, rounds: 300, least: 500, most: 500},
	} {
		c.member.work(c.rounds, c.job, !c.fails)
		sum := 0.0
		for _, size := range c.member.work(100, c.job, !c.fails) {
			sum += float64(size)
		}
		if average := sum / 100; average < c.least || average > c.most {
			t.Errorf("%s: a round has %v records, want %v to %v", name, average, c.least, c.most)
		}
	}
}

func TestSlowJobsAfterAnOutageFitIntoTheirLock(t *testing.T) {
	m := member{delay: time.Millisecond}
	m.work(3, time.Second, true)
	m.work(10_000, 0, false)
	if sizes := m.work(2, time.Second, true); time.Duration(sizes[0])*time.Second > lock/2 || sizes[1] != 1 {
		t.Errorf("the rounds have %v records", sizes)
	}
}

func TestLimitOfAFastMemberFalls(t *testing.T) {
	for name, event := range map[string]func(*member){
		"a pause":         func(m *member) { m.now += time.Second },
		"slow jobs":       func(m *member) { m.work(1, 20*time.Millisecond, true) },
		"an expired lock": func(m *member) { m.Delivered(500, m.now); m.now += lock; m.Observe(0, lock, m.now) },
		"a single slow job": func(m *member) {
			m.Delivered(1, m.now)
			m.now += 20 * time.Millisecond
			m.Accepted()
			m.Observe(0, lock, m.now)
		},
	} {
		m := member{delay: time.Millisecond}
		m.work(10, 0, true)
		if event(&m); m.Limit(m.now) != 1 {
			t.Errorf("after %s the limit is %d", name, m.Limit(m.now))
		}
	}
}
