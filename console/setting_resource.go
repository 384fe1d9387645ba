package console

import (
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
)

// selectResource returns the resource that the URL names, and selects the matching section of the menu. The default is this broker.
func (r *request) selectResource() admin.Resource {
	q := r.URL.Query()
	switch {
	case q.Has("topic"):
		r.visitor.section = topicsSection
		return admin.TopicResource(q.Get("topic"))
	case q.Has("queue"):
		r.visitor.section = queuesSection
		return admin.GroupResource(q.Get("queue"))
	case q.Has("group"):
		r.visitor.section = groupsSection
		return admin.GroupResource(q.Get("group"))
	}
	id, err := strconv.ParseInt(q.Get("broker"), 10, 32)
	if err != nil { // the URL names no broker
		id = int64(r.layout.brokerID)
	}
	return admin.Resource{Type: kmsg.ConfigResourceTypeBroker, Name: strconv.FormatInt(id, 10)}
}

// kindOf returns the word that pages use for a resource. It is also the name of the URL's parameter for that resource.
// Queues and other groups have the same resource type, so only the request's URL tells them apart.
func (r *request) kindOf(of admin.Resource) string {
	switch {
	case of.Type == kmsg.ConfigResourceTypeTopic:
		return "topic"
	case of.Type == kmsg.ConfigResourceTypeBroker:
		return "broker"
	case r.URL.Query().Has("queue"):
		return "queue"
	}
	return "group"
}

// brokerFor returns the broker that reads and changes the settings of a resource. Only a broker itself knows its own settings.
// For all other resources, it is the broker that runs this console.
func (r *request) brokerFor(of admin.Resource) kmsg.Requestor {
	if id, err := strconv.Atoi(of.Name); err == nil && of.Type == kmsg.ConfigResourceTypeBroker {
		return retrying{r.client.Broker(id)}
	}
	return r.ownBroker()
}

// configValues returns the settings of a resource with their defaults and descriptions.
func (r *request) configValues(of admin.Resource) (admin.ConfigValues, error) {
	values, err := of.DescribeDocumented(r.Context(), r.brokerFor(of))
	if err != nil {
		return values, err
	}
	if of.Type != kmsg.ConfigResourceTypeTopic || r.local.topicDefaults == nil {
		return values, nil
	}
	// If a topic sets a property, DescribeConfigs sometimes lists only that value as a synonym, and not the default.
	// Add this broker's default as the second synonym, where [newSetting] looks for it.
	defaults := relayconfig.Defaults()
	for _, e := range r.local.topicDefaults() {
		defaults[e.Name] = e.Value
	}
	for name, value := range defaults {
		if c := values[name]; c.IsOwn(of) && len(c.ConfigSynonyms) == 1 {
			c.ConfigSynonyms = append(c.ConfigSynonyms, kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{Name: name, Value: &value})
			values[name] = c
		}
	}
	return values, nil
}
