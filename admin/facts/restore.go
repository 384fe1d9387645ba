package facts

import (
	"context"
	"encoding/json"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
)

// Restore asks a broker what waits for the operator after gracchus restore, in the whole cluster. known is
// false if the broker is one of Kafka or of an earlier release.
func Restore(ctx context.Context, broker kmsg.Requestor, id int32) (problems []diagnose.Problem, known bool, err error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	resource := kmsg.NewDescribeConfigsRequestResource()
	resource.ResourceType, resource.ResourceName, resource.ConfigNames = kmsg.ConfigResourceTypeBroker, strconv.Itoa(int(id)), []string{diagnose.RestoreConfig}
	req.Resources = append(req.Resources, resource)
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return nil, false, err
	}
	for _, r := range resp.Resources {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			return nil, false, err
		}
		for _, c := range r.Configs {
			if c.Name == diagnose.RestoreConfig && c.Value != nil {
				err := json.Unmarshal([]byte(*c.Value), &problems)
				return problems, err == nil, err
			}
		}
	}
	return nil, false, nil
}
