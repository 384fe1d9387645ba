package assignor

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
)

// randomGroup returns a group whose targets also have partitions that are invalid or belong to two members.
func randomGroup(r *rand.Rand, subscriptions int) *Group {
	g := &Group{Topics: make([]int32, 1+r.IntN(6)), Subscriptions: make([][]int32, subscriptions), Members: make([]Member, r.IntN(12))}
	for t := range g.Topics {
		g.Topics[t] = 1 + r.Int32N(20)
		for s := range g.Subscriptions {
			if r.IntN(3) > 0 {
				g.Subscriptions[s] = append(g.Subscriptions[s], int32(t))
			}
		}
	}
	for i := range g.Members {
		m := &g.Members[i]
		m.Subscription = r.IntN(subscriptions)
		for range r.IntN(3) * r.IntN(20) {
			m.Target = append(m.Target, Partition{r.Int32N(int32(len(g.Topics))+1) - 1, r.Int32N(22) - 1})
		}
	}
	return g
}

func (g *Group) subscribes(member int, topic int32) bool {
	return slices.Contains(g.Subscriptions[g.Members[member].Subscription], topic)
}

// checkComplete checks that each subscribed partition has one owner, who subscribes to it.
func checkComplete(t *testing.T, g *Group, targets [][]Partition) {
	t.Helper()
	owned, want := map[Partition]bool{}, 0
	for m, target := range targets {
		for i, p := range target {
			if owned[p] || !g.subscribes(m, p.Topic) || p.Index < 0 || p.Index >= g.Topics[p.Topic] {
				t.Fatalf("member %d has %v in %v of %+v", m, p, targets, g)
			}
			if q := target[max(i-1, 0)]; q.Topic > p.Topic || q.Topic == p.Topic && q.Index > p.Index {
				t.Fatalf("%v is not sorted", target)
			}
			owned[p] = true
		}
	}
	for topic, n := range g.Topics {
		for m := range g.Members {
			if g.subscribes(m, int32(topic)) {
				want += int(n)
				break
			}
		}
	}
	if len(owned) != want {
		t.Fatalf("%d of %d partitions are assigned in %+v", len(owned), want, g)
	}
}

func (g *Group) adopt(targets [][]Partition) {
	for m := range g.Members {
		g.Members[m].Target = targets[m]
	}
}

func TestUniformIsCompleteBalancedAndStable(t *testing.T) {
	for seed := range uint64(3000) {
		r := rand.New(rand.NewPCG(seed, 0))
		g := randomGroup(r, 1+r.IntN(4))
		targets := Uniform(g)
		checkComplete(t, g, targets)
		for from, target := range targets {
			for _, p := range target {
				for to := range targets {
					if g.subscribes(to, p.Topic) && len(targets[to])+1 < len(target) {
						t.Fatalf("seed %d: member %d could give %v to %d in %v", seed, from, p, to, targets)
					}
				}
			}
		}
		if g.adopt(targets); !reflect.DeepEqual(Uniform(g), targets) {
			t.Fatalf("seed %d: a second run changes %v", seed, targets)
		}
	}
}

// With equal subscriptions, each member keeps as many partitions as an even distribution allows.
func TestUniformMovesFewestPartitions(t *testing.T) {
	for seed := range uint64(3000) {
		r := rand.New(rand.NewPCG(seed, 1))
		g := randomGroup(r, 1)
		g.adopt(Uniform(g))
		g.Members = append(g.Members[r.IntN(len(g.Members)+1):], make([]Member, 1+r.IntN(3))...)
		g.Topics[0] += r.Int32N(5)
		targets := Uniform(g)
		total, kept := 0, 0
		for m, target := range targets {
			total += len(target)
			for _, p := range target {
				if slices.Contains(g.Members[m].Target, p) {
					kept++
				}
			}
		}
		each, extra, most := total/len(targets), total%len(targets), 0
		for _, m := range g.Members {
			if most += min(len(m.Target), each); len(m.Target) > each && extra > 0 {
				most, extra = most+1, extra-1
			}
		}
		if kept != most {
			t.Fatalf("seed %d: %d partitions stay, want %d", seed, kept, most)
		}
	}
}

// A busy topic must not end up with one member.
func TestUniformSpreadsEachTopic(t *testing.T) {
	g := &Group{Topics: []int32{4, 4}, Subscriptions: [][]int32{{0, 1}}, Members: make([]Member, 1)}
	g.adopt(Uniform(g))
	g.Members = append(g.Members, Member{})
	if got := fmt.Sprint(Uniform(g)); got != "[[{0 0} {0 1} {1 0} {1 1}] [{0 2} {0 3} {1 2} {1 3}]]" {
		t.Errorf("targets %s", got)
	}
}

func TestRangeGivesConsecutivePartitions(t *testing.T) {
	for seed := range uint64(2000) {
		r := rand.New(rand.NewPCG(seed, 2))
		g := randomGroup(r, 1+r.IntN(4))
		targets := Range(g)
		checkComplete(t, g, targets)
		for topic, n := range g.Topics {
			var subscribers []int
			for m := range g.Members {
				if g.subscribes(m, int32(topic)) {
					subscribers = append(subscribers, m)
				}
			}
			next := int32(0)
			for i, m := range subscribers {
				for range (int(n) + len(subscribers) - 1 - i) / len(subscribers) {
					if !slices.Contains(targets[m], Partition{int32(topic), next}) {
						t.Fatalf("seed %d: member %d lacks partition %d of topic %d in %v", seed, m, next, topic, targets)
					}
					next++
				}
			}
		}
	}
}

// BenchmarkOneMoreMember has 1,000 members on 100 topics with 100 partitions each. With mixed
// subscriptions each member has its own, of half the topics.
func BenchmarkOneMoreMember(b *testing.B) {
	for _, c := range []struct {
		name   string
		assign func(*Group) [][]Partition
		mixed  bool
	}{{"uniform", Uniform, false}, {"uniform mixed", Uniform, true}, {"range", Range, false}, {"range mixed", Range, true}} {
		b.Run(c.name, func(b *testing.B) {
			r := rand.New(rand.NewPCG(1, 1))
			g := &Group{Topics: slices.Repeat([]int32{100}, 100), Members: make([]Member, 1000)}
			for m := range g.Members {
				if c.mixed || m == 0 {
					var topics []int32
					for t := range int32(100) {
						if !c.mixed || r.IntN(2) == 0 {
							topics = append(topics, t)
						}
					}
					g.Members[m].Subscription, g.Subscriptions = m, append(g.Subscriptions, topics)
				}
			}
			g.adopt(c.assign(g))
			g.Members = append(g.Members, Member{})
			for b.Loop() {
				c.assign(g)
			}
		})
	}
}
