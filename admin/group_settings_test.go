package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/config/groupconfig"
)

// acceptingBroker accepts every change of one resource's settings, and lists the operations.
type acceptingBroker struct{ operations []string }

func (b *acceptingBroker) Request(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	r := req.(*kmsg.IncrementalAlterConfigsRequest).Resources[0]
	for _, c := range r.Configs {
		b.operations = append(b.operations, fmt.Sprint(c.Op, " ", c.Name))
	}
	accepted := kmsg.IncrementalAlterConfigsResponseResource{ResourceType: r.ResourceType, ResourceName: r.ResourceName}
	return &kmsg.IncrementalAlterConfigsResponse{Resources: []kmsg.IncrementalAlterConfigsResponseResource{accepted}}, nil
}

func TestJobSettingsReachOnlyBrokersThatHaveThem(t *testing.T) {
	common := Property{Name: "share.delivery.count.limit", Value: "3"}
	for name, c := range map[string]struct {
		hasJobSettings bool
		order          string
		want           []string
		wantErr        error
	}{
		"Gracchus":            {hasJobSettings: true, order: "key", want: []string{"SET " + common.Name, "SET " + groupconfig.Order}},
		"Kafka 4, turned on":  {order: "key", wantErr: ErrNoJobSettings},
		"Kafka 4, turned off": {order: "none", want: []string{"SET " + common.Name, "DELETE " + groupconfig.Order}},
	} {
		t.Run(name, func(t *testing.T) {
			broker := &acceptingBroker{}
			s := GroupSettings{Group: "q", QueueSupport: QueueSupport{Broker: broker, HasJobSettings: c.hasJobSettings}}
			err := s.Alter(t.Context(), []Property{common, {Name: groupconfig.Order, Value: c.order}}, nil)
			if !errors.Is(err, c.wantErr) {
				t.Errorf("the error is %v, want %v", err, c.wantErr)
			}
			if !slices.Equal(broker.operations, c.want) {
				t.Errorf("the broker has got %q, want %q", broker.operations, c.want)
			}
		})
	}
}
