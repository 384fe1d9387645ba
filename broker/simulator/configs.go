package simulator

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// AlterBrokerConfig changes one dynamic property of a broker, or of all brokers if id is "". It returns the
// error message.
func AlterBrokerConfig(t *testing.T, c *kgo.Client, id, name, value string, op kmsg.IncrementalAlterConfigOp) string {
	t.Helper()
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	r := kmsg.NewIncrementalAlterConfigsRequestResource()
	r.ResourceType, r.ResourceName = kmsg.ConfigResourceTypeBroker, id
	r.Configs = append(r.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Op: op, Value: &value})
	req.Resources = append(req.Resources, r)
	response, err := c.SeedBrokers()[0].Request(t.Context(), req) // the client would look for the broker with the id
	if err != nil {
		t.Fatal(err)
	}
	resp := response.(*kmsg.IncrementalAlterConfigsResponse)
	if m := resp.Resources[0].ErrorMessage; m != nil {
		return *m
	}
	if resp.Resources[0].ErrorCode != 0 {
		t.Errorf("%s: error code %d without a message", name, resp.Resources[0].ErrorCode)
	}
	return ""
}
