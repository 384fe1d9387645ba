package console

import (
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/config/remoteconfig"
)

// risks says what the change can destroy. loss is its text from [admin.DataLoss].
func (e settingEdit) risks(r *request, loss string) (risks []string) {
	value, _ := e.present[e.name].Default(e.of)
	if e.set != nil {
		value = e.set[0].Value
	}
	if loss != "" {
		risks = append(risks, "This change can lose records: it "+loss+". That cannot be undone.")
		if ms, err := strconv.ParseInt(value, 10, 64); err == nil && e.name == "retention.ms" {
			trim := admin.Trim{Topic: e.of.Name, At: new(time.UnixMilli(time.Now().UnixMilli() - ms))}
			if older, err := trim.Plan(r.Context(), r.client); err == nil { // the first warning holds without the number
				risks = append(risks, "The topic now has "+counted(trimmedRecords(older), "record")+" beyond the new retention.")
				risks = append(risks, asWarnings(admin.TrimWarnings(r.Context(), r.client, e.of.Name, older))...)
			}
		}
	}
	switch e.name {
	case remoteconfig.TopicEnable:
		if strings.EqualFold(value, "true") && e.present.Text(e.name) != "true" {
			risks = append(risks, "Tiered storage cannot be switched off again.")
		}
	case "listeners", "advertised.listeners", "listener.security.protocol.map", "max.connections", "max.connections.per.ip", "max.connections.per.ip.overrides", "max.connection.creation.rate":
		risks = append(risks, "A wrong value locks out clients, other brokers and this console.")
	case "message.max.bytes", "min.insync.replicas":
		if e.of.Type == kmsg.ConfigResourceTypeBroker {
			risks = append(risks, "This is also the default of the brokers' own topics. A wrong value stops groups and transactions.")
		}
	case "segment.ms", "segment.bytes", "max.compaction.lag.ms":
		next, _ := strconv.ParseInt(value, 10, 64)
		if old, _ := strconv.ParseInt(e.present.Text(e.name), 10, 64); next < old {
			risks = append(risks, "Records that are beyond the retention, or that compaction may remove, are deleted sooner.")
		}
	case groupconfig.TopicEnable:
		if !strings.EqualFold(value, "true") {
			risks = append(risks, "If a queue writes its dead letters here, its failed jobs wait, and can hold it up.")
		}
	}
	if target, isRoute := strings.CutPrefix(e.name, relayconfig.RoutePrefix); isRoute {
		risks = append(risks, "This also applies to pending records. Those that no longer take this route never reach "+quote(target)+
			". Those without any route go to the alternate topic, or else to the failed topic.")
	}
	return risks
}
