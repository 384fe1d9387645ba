package integration

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin/mirrors"
	"github.com/gracchus-mq/gracchus/config/ruleconfig"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// protect protects all topics, and sets a name pattern and bounds that the topic t breaks.
func (s *site) protect() {
	s.Helper()
	changes := []kadm.AlterConfig{{Name: ruleconfig.NamePattern, Value: new("other")}}
	for key, value := range map[string]string{"topics": ".*", "protect": "true", "partitions.min": "2", "config.segment.ms.max": "1000"} {
		changes = append(changes, kadm.AlterConfig{Name: ruleconfig.Setting("all", key), Value: &value})
	}
	altered, err := s.admin.AlterBrokerConfigs(s.Context(), changes)
	s.must(err)
	s.must(altered[0].Err)
}

func (s *site) expectProtected(what string, err error) {
	s.Helper()
	if !errors.Is(err, kerr.PolicyViolation) {
		s.Errorf("%s: got the error %v, want POLICY_VIOLATION", what, err)
	}
}

func TestProtectedCopyFollowsItsSource(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		source.write("a", "b")
		target.protect()
		target.follow(source)
		target.expectProtected("a trim", target.trim(1))
		source.must(source.trim(1))
		source.must(source.set("retention.ms", "3600000"))
		source.must(source.set("segment.ms", "5000"))
		rounds()
		target.expect(mirrorstatus.Following, 1, 2)
		if problems := target.mirror().Problems; len(problems) > 0 {
			t.Errorf("the mirror has the problems %+v", problems)
		}
	})
}

func TestProtectedCopyWithItsOwnRetentionKeepsItsRecords(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		source.write("a", "a")
		target.protect()
		target.follow(source, "config.retention.ms", "-1")
		old := target.mirror().Settings
		lower := maps.Clone(old)
		lower["config.retention.ms"] = "1000"
		target.expectProtected("a lower retention", mirrors.Store(t.Context(), target.client, "old", old, lower))
		delete(lower, "config.retention.ms")
		target.expectProtected("no own retention", mirrors.Store(t.Context(), target.client, "old", old, lower))

		source.must(source.set("cleanup.policy", "compact"))
		source.write("b")
		rounds()
		target.expect(mirrorstatus.Following, 0, 3)
		if problems := fmt.Sprint(target.mirror().Problems); !strings.Contains(problems, "The rule 'all' protects the topic 't'") {
			t.Errorf("the mirror has the problems %s", problems)
		}
	})
}

func TestProtectedTopicBecomesNoCopy(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		source.write("a")
		source.protect()
		target.follow(source)
		_, err := target.fencer(source).AwaitComplete(t.Context(), 0, time.Minute)
		target.must(err)
		target.failOver()
		source.turnTo(target)
		source.expectProtected("the way back", source.follower().Begin(t.Context(), source.plan()))
	})
}
