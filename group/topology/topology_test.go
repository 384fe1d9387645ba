package topology

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

// parse reads subtopologies, each from words: a source topic, <repartition source, >sink, or +changelog. An internal topic may
// end with =partitions. An input that ends with * is in the copartition group.
func parse(subtopologies ...string) *Topology {
	t := &Topology{}
	for i, text := range subtopologies {
		s := Subtopology{ID: strconv.Itoa(i)}
		var group CopartitionGroup
		for _, word := range strings.Fields(text) {
			word, joined := strings.CutSuffix(word, "*")
			name, count, _ := strings.Cut(word[1:], "=")
			partitions, _ := strconv.Atoi(count)
			switch topic := (Topic{Name: name, Partitions: int32(partitions)}); word[0] {
			case '>':
				s.RepartitionSinks = append(s.RepartitionSinks, name)
			case '+':
				s.Changelogs = append(s.Changelogs, topic)
			case '<':
				if joined {
					group.RepartitionSources = append(group.RepartitionSources, int16(len(s.RepartitionSources)))
				}
				s.RepartitionSources = append(s.RepartitionSources, topic)
			default:
				if joined {
					group.Sources = append(group.Sources, int16(len(s.Sources)))
				}
				s.Sources = append(s.Sources, word)
			}
		}
		s.CopartitionGroups = []CopartitionGroup{group}
		t.Subtopologies = append(t.Subtopologies, s)
	}
	return t
}

// numbered is a cluster in which a topic exists if its name ends with a digit. That is its number of partitions.
func numbered(topic string) (int32, bool) {
	n, err := strconv.Atoi(topic[len(topic)-1:])
	return int32(n), err == nil
}

// thirteenSubtopologies has the topics that Kafka 4.3.1 creates. It visits subtopology 11 before subtopology 10. So s3 gets the
// count of the table b3, and not that of a6.
func thirteenSubtopologies() *Topology {
	return parse(append(slices.Repeat([]string{"c3"}, 10), "a6 >r3", "<r3* b3* +table3 >s3", "<s3 +log3")...)
}

func differs(topic string, expected, found int) string {
	return fmt.Sprintf("status 2 Existing topic %s has different number of partitions: expected %d, found %d", topic, expected, found)
}

func TestResolve(t *testing.T) {
	for _, c := range []struct {
		what     string
		topology *Topology
		want     string
	}{
		{"ready", parse("a4 b2 +log4", "c3"), "tasks [4 3]"},
		{"the largest input", parse("a4 b2 >r", "<r +log"), "tasks [4 4] log=4 r=4"},
		{"the largest writer", parse("a2 >r", "b4 >r", "<r"), "tasks [2 4 4] r=4"},
		{"an own count", parse("a4 >r", "<r=7 >s", "<s"), "tasks [4 7 7] r=7 s=7"},
		{"a chain into a second source", parse("a8 >r", "<r >s", "b2 <s >t", "<t"), "tasks [8 8 8 8] r=8 s=8 t=8"},
		{"a chain in reverse", parse("<s", "<r >s", "a3 >r"), "tasks [3 3 3] r=3 s=3"},
		{"a join with a source", parse("a4 >r", "<r* b2* +log"), "tasks [4 2] log=2 r=2"},
		{"a join of repartition topics", parse("a4 >r", "b2 >s", "<r* <s*"), "tasks [4 2 4] r=4 s=4"},
		{"a join with an own count", parse("a4 >r", "b2 >s", "<r* <s=3*"), "tasks [4 2 3] r=3 s=3"},
		{"a join by a foreign key", parse("a4* <back* >out", "b8* <out* >back"), "tasks [4 8] back=4 out=8"},
		{"its own sink", parse("a2 <r >r"), "tasks [2] r=2"},
		{"missing sources", parse("e d a4 c", "b e"), "status 1 Source topics b, c, d and 1 additional topics are missing."},
		{"unequal sources", parse("a4* b2*"), "status 2 Following topics do not have the same number of partitions: [{a4=4, b2=2}]"},
		{"an unequal own count", parse("a4* <r=3* >r"),
			"status 2 Number of partitions [3] of repartition topic [r] doesn't match number of partitions [4] of the source topic."},
		{"an old changelog", parse("a4 +absent +log2"), "status 2 Existing topic log2 has different number of partitions: expected 4, found 2"},

		{"a join of two topics that a source has outgrown", parse("a4 >r3", "b3 >s3", "<r3* <s3* +log3"), "tasks [4 3 3]"},
		{"the counts of Kafka with 13 subtopologies", thirteenSubtopologies(), "tasks [3 3 3 3 3 3 3 3 3 3 6 3 3]"},
		{"a topic that is larger than its source", parse("a2 >r3", "<r3 +log3"), "tasks [2 3]"},
		{"a topic that its source has outgrown", parse("a4 >r3", "<r3 +log3"), "tasks [4 3]"},
		{"a new store", parse("a6 >r3", "<r3* b3* >s3", "<s3 +log3 +new"), "tasks [6 3 3] new=3"},
		{"a new topic in a join", parse("a4 >r3", "b4 >s", "<r3* <s*"), "tasks [4 4 3] s=3"},
		{"a deleted topic", parse("a6 >r3", "<r3* b3* >s", "<s +log3"), "tasks [6 3 3] s=3"},
		{"deleted topics of a join", parse("a2 >r", "b2 >s", "<r* <s* +log3"), "tasks [2 2 3] r=3 s=3"},
		{"a creation that was interrupted", parse("a6 >r3", "<r3* b3* >s", "<s +log6"), "tasks [6 3 6] s=6"},

		{"a joined topic that has grown alone", parse("a3 >r4", "b3 >s3", "<r4* <s3* +log4"), differs("s3", 4, 3)},
		{"a joined source that has grown", parse("a3 >r3", "<r3* b4* +log4"), differs("r3", 4, 3)},
		{"a changelog with too few partitions", parse("a4 >r4", "<r4 +log3"), differs("log3", 4, 3)},
		{"a changelog with too many partitions", parse("a4 >r3", "<r3 +log4"), differs("log4", 3, 4)},
		{"another own count", parse("a3 >r3", "<r3=4"), differs("r3", 4, 3)},
		{"a deleted topic that its source had outgrown", parse("a4 >r", "<r +log3"), differs("log3", 4, 3)},
		{"a deleted topic beside another input", parse("a2 >r", "<r b2 +log3"), differs("log3", 2, 3)},
		{"a grown table that is its own changelog", parse("a4 +a4 >r3", "<r3 +log3"), differs("r3", 4, 3)},
		{"merged inputs that have grown apart", parse("a4 >r3", "<r3 b4 +log"), differs("r3", 4, 3)},
	} {
		l, err := Resolve(c.topology, numbered)
		if err := errors.Join(err, c.topology.Check()); err != nil {
			t.Fatalf("%s: %v", c.what, err)
		}
		got := fmt.Sprint("tasks ", l.Tasks)
		for _, topic := range l.Missing {
			got += fmt.Sprintf(" %s=%d", topic.Name, topic.Partitions)
		}
		if l.Problem != nil && (l.Problem.Code != MissingInternalTopics || len(l.Missing) == 0) {
			got = fmt.Sprint("status ", l.Problem.Code, " ", l.Problem.Detail)
		}
		if got != c.want || l.Problem == nil && len(l.Missing) > 0 {
			t.Errorf("%s: %s with problem %v, want %s", c.what, got, l.Problem, c.want)
		}
	}
}

func TestCheck(t *testing.T) {
	changed := func(t *Topology, change func(*Topology)) *Topology {
		change(t)
		return t
	}
	for want, topology := range map[string]*Topology{
		"an epoch cannot be negative":           {Epoch: -1},
		"has 10001 subtopologies":               parse(slices.Repeat([]string{"a"}, MaxSubtopologies+1)...),
		`more than one subtopology with the id`: changed(parse("a", "b"), func(t *Topology) { t.Subtopologies[1].ID = "0" }),
		"has the index 0, but":                  changed(parse("a* <r=1"), func(t *Topology) { t.Subtopologies[0].Sources = nil }),
		"has the index -1, but": changed(parse("a <r=1*"), func(t *Topology) {
			t.Subtopologies[0].CopartitionGroups[0].RepartitionSources[0] = -1
		}),
		"No source topics found":                          parse("+log"),
		"must have an undefined partition count":          parse("a +log=2"),
		"asks for 1000000 partitions":                     parse("<r=1000000"),
		"asks for -2 partitions":                          parse("<r=-2"),
		"asks for both 2 and 3":                           parse("<r=2", "<r=3"),
		"both a repartition topic and a changelog":        parse("<r=2 +r"),
		"both a repartition topic and a source topic":     parse("<r=2", "r"),
		"No subtopology writes the repartition topics r,": parse("a <r"),
		"topics r, s depend on a cycle":                   parse("a", "<r >s", "<s >r"),
		"reads at least 120000 partitions":                parse("<r=60000", "<s=60000"),
		"need at least 120000 partitions":                 parse("<r=40000 +x +y"),
	} {
		if err := topology.Check(); !errors.Is(err, kerr.StreamsInvalidTopology) || !strings.Contains(err.Error(), want) {
			t.Errorf("the error is %v, want %q in it", err, want)
		}
	}
}

// BenchmarkLongestChain checks the topology that needs the most rounds.
func BenchmarkLongestChain(b *testing.B) {
	var chain []string
	for i := range MaxSubtopologies - 1 {
		chain = append(chain, fmt.Sprintf("<r%d >r%d", i+1, i))
	}
	t := parse(append(chain, fmt.Sprint("a >r", len(chain)))...)
	for b.Loop() {
		if err := t.Check(); err != nil {
			b.Fatal(err)
		}
	}
}
