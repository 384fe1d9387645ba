package declared

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.yaml.in/yaml/v3"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/queues"
	"github.com/gracchus-mq/gracchus/internal/sys/progress"
	"github.com/gracchus-mq/gracchus/internal/testkit/seeds"
)

// An exported file has each name as it is, whatever that means in YAML.
func TestExportKeepsNames(t *testing.T) {
	pieces := []string{"a", " ", ": ", "#", "<<", "null", "~", "true", "no", "010", "1e3", "\n", "\r\n", "\t", "'", `"`, ",", "[", "}", "&x", "*", "!", "- ", "?", "ü", "\x00", "\x1b", "\u2028", "\u0085", "\ufeff", "(default)", "2026-01-01"}
	from, n := seeds.Walk(t, 1, 300)
	for seed := from; seed < from+n; seed++ {
		random := rand.New(rand.NewPCG(seed, 0))
		name := ""
		for range 1 + random.IntN(3) {
			name += pieces[random.IntN(len(pieces))]
		}
		rate := map[string]float64{"request_percentage": random.Float64()}
		c := &Cluster{
			queues: map[string]presentQueue{name: {kind: admin.ShareGroup, config: admin.ConfigValues{}}},
			quotas: []admin.Quotas{{Entity: admin.QuotaEntity{admin.QuotaUser: name}, Values: rate}, {Entity: admin.QuotaEntity{admin.QuotaUser: ""}, Values: rate}},
			acls: []admin.ACL{admin.NewACL(admin.ACLFilter{
				Principal: new("User:" + name), Host: &name, ResourceType: kmsg.ACLResourceTypeGroup, ResourceName: &name,
				ResourcePatternType: kmsg.ACLResourcePatternTypePrefixed, Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeDeny,
			})},
		}
		for setting, value := range queues.Defaults("") {
			c.queues[name].config[setting] = admin.ConfigValue{Name: setting, Value: &value}
		}
		data, warnings, err := Export(t.Context(), c)
		if err != nil || len(warnings) > 0 {
			t.Fatalf("seed %d, %q: %v %v", seed, name, err, warnings)
		}
		f := parse(t, string(data))
		if plan := NewPlan(f, c); plan.Differs() || NewPlan(f, &Cluster{}).Changes() != 4 {
			t.Fatalf("seed %d, %q: %+v for:\n%s", seed, name, plan, data)
		}
	}
}

// largeCluster has topics, and as many quotas and ACLs. A third of the ACLs belongs to one principal with a long name.
func largeCluster(n int) *Cluster {
	c := &Cluster{topics: map[string]presentTopic{}}
	config := admin.ConfigValues{"retention.ms": {Name: "retention.ms", Value: new("1000"), Source: kmsg.ConfigSourceDynamicTopicConfig}}
	for i := range n {
		name := fmt.Sprintf("topic-%06d", i)
		c.topics[name] = presentTopic{partitions: 10, replicas: 3, config: config}
		c.quotas = append(c.quotas, admin.Quotas{Entity: admin.QuotaEntity{admin.QuotaUser: name}, Values: map[string]float64{"request_percentage": 1}})
		principal := []string{"User:x", "User:" + strings.Repeat("long", 40), fmt.Sprint("User:team", i/20)}[i%3]
		c.acls = append(c.acls, admin.NewACL(admin.ACLFilter{
			Principal: &principal, Host: new("*"), ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: &name,
			ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral, Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow,
		}))
	}
	return c
}

// Parts begin within sections and within the lists of principals, and also exactly at their beginning.
func TestExportInPartsIsOneTree(t *testing.T) {
	for _, n := range []int{entriesPerPart, 3*entriesPerPart + 37} {
		c, parts := largeCluster(n), 1
		data, warnings, err := Export(progress.Listen(t.Context(), func(progress.Step) { parts++ }), c)
		if err != nil || len(warnings) > 0 || parts < 3*n/entriesPerPart {
			t.Fatal(parts, warnings, err)
		}
		var tree yaml.Node
		var whole bytes.Buffer
		encoder := yaml.NewEncoder(&whole)
		encoder.SetIndent(2)
		if err := errors.Join(yaml.Unmarshal(data, &tree), encoder.Encode(&tree), encoder.Close()); err != nil || whole.String() != string(data) {
			t.Fatalf("%v: the file is not as one tree would be:\n%s", err, data)
		}
		f := parse(t, string(data))
		if NewPlan(f, c).Differs() || NewPlan(f, &Cluster{}).Changes() != 3*n {
			t.Errorf("the file lacks something:\n%s", data)
		}
	}
}

func TestExportNamesTheLineOfAMistake(t *testing.T) {
	c := largeCluster(2 * entriesPerPart)
	c.topics["topic-000150"] = presentTopic{partitions: -7, replicas: 3}
	data, warnings, err := Export(t.Context(), c)
	before, _, _ := strings.Cut(string(data), "partitions: -7")
	if want := fmt.Sprintf("the file:%d: partitions", strings.Count(before, "\n")+1); err != nil || len(warnings) != 1 || !strings.Contains(warnings[0], want) {
		t.Errorf("%q, %v, want %q", warnings, err, want)
	}
}

func BenchmarkExport(b *testing.B) {
	for _, n := range []int{5000, 50_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			c := largeCluster(n)
			b.ReportAllocs()
			for b.Loop() {
				if _, _, err := Export(b.Context(), c); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
