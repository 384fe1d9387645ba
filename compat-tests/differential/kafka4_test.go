package differential

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// kafka4APIs have the cases for what Kafka 3.9 does not serve. Their responses are those of Kafka 4.3.1. Each
// name begins with "kafka4_". A key may have several entries. The files that have the cases add them.
var kafka4APIs []api

// kafka4Properties are set for both brokers.
var kafka4Properties = append([]string{
	"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=1",
	"share.coordinator.state.topic.replication.factor=1", "share.coordinator.state.topic.min.isr=1", "group.streams.initial.rebalance.delay.ms=0",
}, properties...)

// TestKafka4Responses is TestResponses for the keys, versions and resources that Kafka 4 has added.
func TestKafka4Responses(t *testing.T) {
	compareWithKafka4(t, kafka4APIs, kafka4Properties)
	compareWithKafka4(t, groupAPIs, groupProperties)
}

// compareWithKafka4 records or compares some APIs with new brokers.
func compareWithKafka4(t *testing.T, apis []api, properties []string) {
	run := fmt.Sprintf("%06x", rand.Uint32()&0xffffff)
	var k *target
	if *record || *live {
		k = &target{name: "Kafka", addr: *kafkaAt, kraft: true}
		if k.addr == "" {
			k.addr = harness.StartKafka4(t, harness.Options{Properties: properties}).Addr
		}
		k.warm(t)
	}
	if *record {
		for _, a := range apis {
			t.Run(a.name, func(t *testing.T) { write(t, a, k.all(t, a, advertised(t, k), run)) })
		}
		return
	}
	o := &target{name: "Gracchus", addr: *oursAt}
	if o.addr == "" {
		o.addr = harness.StartGracchus(t, harness.Options{Properties: properties}).Addr
	}
	o.warm(t)
	versions := advertised(t, o)
	t.Run("every new version has a case", func(t *testing.T) {
		for _, what := range missing(after39(t, versions), slices.Concat(kafka4APIs, groupAPIs)) {
			t.Errorf("ApiVersions has %s, but there is no case for it", what)
		}
	})
	var compared []string
	for _, a := range apis {
		t.Run(a.name, func(t *testing.T) {
			compared = append(compared, a.name)
			if *live {
				compare(t, a, k.all(t, a, advertised(t, k), run), o.all(t, a, versions, run))
			} else {
				compare(t, a, read(t, a), o.all(t, a, versions, run))
			}
		})
	}
	for _, d := range unused(compared) {
		t.Errorf("this known difference did not occur: %+v", d)
	}
}

// served39 returns the highest version of each key that Kafka 3.9.2 serves with ZooKeeper. It announces the
// keys of consumer groups, too, and refuses all their requests.
func served39(t *testing.T) map[int16]int16 {
	t.Helper()
	var resp struct {
		Keys map[string]int16 `json:"ApiKeys"`
	}
	if err := json.Unmarshal(read(t, api{name: "api_versions"})["all"][0][0], &resp); err != nil {
		t.Fatal(err)
	}
	highest := map[int16]int16{}
	for name, version := range resp.Keys {
		number, isMax := strings.CutSuffix(name, " max")
		key, _ := strconv.Atoi(number)
		if isMax && kmsg.Key(key) != kmsg.ConsumerGroupHeartbeat && kmsg.Key(key) != kmsg.ConsumerGroupDescribe {
			highest[int16(key)] = version
		}
	}
	return highest
}

// until39 returns those of the versions that Kafka 3.9.2 serves, too.
func until39(t *testing.T, versions map[int16][2]int16) map[int16][2]int16 {
	t.Helper()
	old := map[int16][2]int16{}
	for key, highest := range served39(t) {
		r, ok := versions[key]
		if !ok || r[1] < highest {
			t.Errorf("Kafka 3.9.2 has %s up to version %d, and we have %v", kmsg.NameForKey(key), highest, r)
		}
		old[key] = [2]int16{r[0], min(r[1], highest)}
	}
	return old
}

// after39 returns those of the versions that Kafka 3.9.2 does not serve.
func after39(t *testing.T, versions map[int16][2]int16) map[int16][2]int16 {
	t.Helper()
	added, old := map[int16][2]int16{}, served39(t)
	for key, r := range versions {
		if highest, ok := old[key]; ok {
			r[0] = highest + 1
		}
		added[key] = r
	}
	return added
}

// since returns the cases with these names for the versions from a version on. Without names, it returns all
// that have such versions.
func since(version int16, cases []spec, names ...string) (chosen []spec) {
	for _, s := range cases {
		if (len(names) == 0 || slices.Contains(names, s.name)) && (s.to == 0 || s.to >= version) {
			s.from = max(s.from, version)
			chosen = append(chosen, s)
		}
	}
	if len(names) > 0 && len(chosen) != len(names) {
		panic(fmt.Sprintf("not all of %q are cases of version %d", names, version))
	}
	return chosen
}

// await waits until a broker with KRaft has applied what its controller has acknowledged. Other brokers respond
// only after that.
func (c *conversation) await(what string, done func() bool) {
	c.t.Helper()
	if c.target.kraft {
		poll.Within(patience).Until(c.t, c.target.name+": "+what, done)
	}
}

// endOffsetCode returns the error code of ListOffsets for a partition.
func (c *conversation) endOffsetCode(topic string, partition int32) int16 {
	return c.quietly(offsetsAt(topic, partition, -1)).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].ErrorCode
}

// kafka4ACLRequests is aclRequests for the highest versions of Kafka 4.3.1. The files that have the cases add them.
var kafka4ACLRequests = map[int16]aclRequest{}

// TestKafka4ACLs is TestACLs for the keys and resources that Kafka 4 has added. It compares with Kafka's
// StandardAuthorizer, and only the clients that do not authenticate.
func TestKafka4ACLs(t *testing.T) {
	run := fmt.Sprintf("%06x", rand.Uint32()&0xffffff)
	var b *target
	if *record {
		b = kafka4WithACLs(t)
	} else {
		b = oursWithACLs(t)
	}
	b.prepareACLs(t)
	b.admin(t, func(c *conversation) {
		create := kmsg.NewPtrCreateACLsRequest()
		for _, p := range kafka4Profiles()[len(profiles()):] {
			create.Creations = append(create.Creations, p.acls...)
		}
		c.quietly(create)
		last := create.Creations[len(create.Creations)-1]
		c.await("the ACLs", func() bool {
			list := &kmsg.DescribeACLsRequest{ResourceType: 1, ResourcePatternType: 1, Operation: last.Operation, PermissionType: 1, Host: &last.Host}
			return len(c.quietly(list).(*kmsg.DescribeACLsResponse).Resources) > 0
		})
	})
	versions := advertised(t, b)
	for key, requests := range kafka4ACLRequests {
		a := api{key: key, name: "kafka4_acls_" + strconv.Itoa(int(key))}
		for _, p := range kafka4Profiles() {
			if p.user == "" && p.relevant(requests) {
				a.cases = append(a.cases, spec{name: p.name, from: versions[key][1], run: func(c *conversation) {
					c.as(p)
					requests.ask(c)
				}})
			}
		}
		t.Run(a.name, func(t *testing.T) {
			if got := b.all(t, a, versions, run); *record {
				write(t, a, got)
			} else {
				compare(t, a, read(t, a), got)
			}
		})
	}
}

// kafka4Profiles adds the clients that have a right to the settings of groups.
func kafka4Profiles() []profile {
	list := profiles()
	for _, o := range []kmsg.ACLOperation{kmsg.ACLOperationDescribeConfigs, kmsg.ACLOperationAlterConfigs} {
		p := profile{name: "Group " + operationNames[o], host: fmt.Sprintf("127.0.1.%d", len(list)+1)}
		for _, name := range resources[kmsg.ACLResourceTypeGroup] {
			p.grant("User:ANONYMOUS", kmsg.ACLResourceTypeGroup, name, kmsg.ACLResourcePatternTypeLiteral, o, kmsg.ACLPermissionTypeAllow)
		}
		list = append(list, p)
	}
	return list
}

// kafka4WithACLs starts Kafka 4.3.1, which allows everything until it has ACLs. Then 127.0.0.1 keeps all rights.
func kafka4WithACLs(t *testing.T) *target {
	b := harness.StartKafka4(t, harness.Options{Properties: append([]string{
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found=true",
	}, kafka4Properties...)})
	k := &target{name: "Kafka", addr: b.Addr, kraft: true}
	k.admin(t, func(c *conversation) {
		local := profile{host: "127.0.0.1"}
		for kind, name := range map[kmsg.ACLResourceType]string{2: "*", 3: "*", 4: "kafka-cluster", 5: "*"} {
			local.grant("User:*", kind, name, kmsg.ACLResourcePatternTypeLiteral, kmsg.ACLOperationAll, kmsg.ACLPermissionTypeAllow)
		}
		c.quietly(&kmsg.CreateACLsRequest{Creations: local.acls})
	})
	return k
}
