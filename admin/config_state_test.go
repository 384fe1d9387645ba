package admin

import "testing"

// The client is nil, so a request would panic.
func TestHarmlessChangesAskNoBroker(t *testing.T) {
	reviews, err := TopicLosses(t.Context(), nil, []ConfigChange{
		{Resource: TopicResource("a"), Set: []Property{{"max.message.bytes", "1000"}, {"retention.ms", "-1"}}},
		{Resource: TopicResource("b"), Remove: []string{"compression.type"}},
	})
	if err != nil || len(reviews) > 0 {
		t.Errorf("got %v, %v", reviews, err)
	}
}
