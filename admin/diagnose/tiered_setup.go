package diagnose

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// RemoteStore says where a broker keeps remote segments. It has no credentials.
type RemoteStore struct {
	URL      string `json:"url"`                // s3://bucket/prefix or file:///path
	Endpoint string `json:"endpoint,omitempty"` // host and port, if the settings name them
	// Host is the broker's host name. It is set only if the store is a folder on a file system that is not known to be shared.
	Host string `json:"host,omitempty"`
}

// TierBroker says how a broker is set up for tiered storage.
type TierBroker struct {
	ID    int32
	On    bool
	Store *RemoteStore // nil if the broker does not report it
}

// TierBrokers finds brokers that have tiered storage off, or do not share one remote store.
func TierBrokers(brokers []TierBroker, topics []TieredTopic) []Problem {
	problems := brokersWithoutTiering(brokers, topics)
	urls := differences(brokers, func(s *RemoteStore) string { return s.URL })
	endpoints := differences(brokers, func(s *RemoteStore) string { return s.Endpoint })
	if list := cmp.Or(urls, endpoints); list != "" { // the endpoints are listed only if the URLs agree
		problems = append(problems, Problem{
			Level: Warning,
			Check: CheckTieredDifferentStores,
			What:  "The brokers name different remote stores, so a new leader may not find what the old one has copied: " + list + ".",
			Do:    "Copy all objects into one store, and give all brokers the same gracchus.remote.url or rsm.config settings.",
		})
	}
	if list := differences(brokers, func(s *RemoteStore) string { return s.Host }); list != "" {
		problems = append(problems, Problem{
			Level: Warning,
			Check: CheckTieredLocalFolder,
			What:  "The remote store is a local folder on several hosts, so a new leader may not find what the old one has copied: " + list + ".",
			Do: "Unless these are containers with one shared volume, copy all files into a bucket and set " +
				"gracchus.remote.url=s3://BUCKET/PREFIX, or use a network file system.",
		})
	}
	return problems
}

// differences lists the values of a field with their brokers. It returns "" if all brokers with a value agree.
func differences(brokers []TierBroker, field func(*RemoteStore) string) string {
	ids := map[string][]int32{}
	for _, b := range brokers {
		if b.Store != nil && field(b.Store) != "" {
			ids[field(b.Store)] = append(ids[field(b.Store)], b.ID)
		}
	}
	if len(ids) < 2 {
		return ""
	}
	var list []string
	for _, value := range slices.Sorted(maps.Keys(ids)) {
		list = append(list, fmt.Sprintf("%s (%v)", value, listOf(ids[value])))
	}
	return text.List(list, maxAffected)
}

// brokersWithoutTiering finds the brokers with tiered storage off, in a cluster that uses it. That is a failure if they have
// replicas of tiered topics, and otherwise a warning.
func brokersWithoutTiering(brokers []TierBroker, topics []TieredTopic) []Problem {
	var off []int32
	for _, b := range brokers {
		if !b.On {
			off = append(off, b.ID)
		}
	}
	tieringUnused := len(off) == len(brokers) && len(topics) == 0
	if len(off) == 0 || tieringUnused {
		return nil
	}
	var affected []string // the tiered partitions with a replica on one of these brokers
	for _, t := range topics {
		for _, p := range t.Partitions {
			if slices.ContainsFunc(p.Replicas, func(id int32) bool { return slices.Contains(off, id) }) {
				affected = append(affected, fmt.Sprintf("%s-%d", t.Name, p.ID()))
			}
		}
	}
	b := listOf(off)
	p := Problem{
		Level: Warning,
		Check: CheckTieredOff,
		What:  fmt.Sprintf("%s %s tiered storage off, and cannot serve replicas of tiered topics.", b.subject(), b.either("has", "have")),
		Do:    addTiering(b),
	}
	if len(topics) > 0 { // while a tiered topic exists, a broker without tiered storage cannot start
		// For one broker, this reads "As it is, it does not start again": it needs other settings first.
		p.What += fmt.Sprintf(" As %s, %s not start again.", b.either("it is", "they are"), b.either("it does", "they do"))
	}
	if len(affected) > 0 {
		p.Level = Failure
	}
	return []Problem{p.affecting(affected)}
}

// addTiering returns the advice for brokers without tiered storage.
func addTiering(b brokerList) string {
	return fmt.Sprintf("Set gracchus.remote.url, or Kafka's settings for tiered storage, to the cluster's store, and restart %v.", b)
}

// TierMetadataReplicas finds tiered topics with more replicas than __remote_log_metadata. That topic lists the remote segments, so
// no broker can find them if it is lost. replicas has the replication factor of each topic.
func TierMetadataReplicas(replicas map[string]int, topics []TieredTopic) []Problem {
	metadataReplicas, known := replicas[remoteconfig.MetadataTopicName]
	most := metadataReplicas
	var withMoreReplicas []string
	for _, t := range topics {
		if n := replicas[t.Name]; n > metadataReplicas {
			withMoreReplicas = append(withMoreReplicas, t.Name)
			most = max(most, n)
		}
	}
	if !known || len(withMoreReplicas) == 0 {
		return nil
	}
	return []Problem{Problem{
		Level: Warning,
		Check: CheckTieredMetadataReplicas,
		What: fmt.Sprintf("Topic %s has %s, but tiered topics have up to %d. Brokers cannot find remote records without it.",
			remoteconfig.MetadataTopicName, text.Count(metadataReplicas, "replica"), most),
		Do: fmt.Sprintf("Add replicas with gracchus topic alter %s --replication-factor %d --execute.", remoteconfig.MetadataTopicName, most),
	}.affecting(withMoreReplicas)}
}

// TierMetadataRetention finds tiered topics whose segments can outlive their entries in __remote_log_metadata. own is the
// retention of __remote_log_metadata itself.
func TierMetadataRetention(own Retention, topics []TieredTopic) []Problem {
	var longer []string
	for _, t := range topics {
		// t.Total is the topic's retention, remote segments included. A size limit on the metadata topic can delete entries of
		// any age, so it endangers every tiered topic.
		keepsLonger := !t.Total.limitsTime() || t.Total.MS > own.MS
		if own.limitsSize() || (own.limitsTime() && keepsLonger) {
			longer = append(longer, t.Name)
		}
	}
	if len(longer) == 0 {
		return nil
	}
	return []Problem{Problem{
		Level: Warning,
		Check: CheckTieredMetadataRetention,
		What: fmt.Sprintf("Topic %s has a retention of %v, so brokers can forget remote segments that %s.",
			remoteconfig.MetadataTopicName, own, number(len(longer), "tiered topic still needs", "tiered topics still need")),
		Do: fmt.Sprintf("Remove the limit with gracchus config alter topic %s --add-config retention.ms=-1,retention.bytes=-1.",
			remoteconfig.MetadataTopicName),
	}.affecting(longer)}
}
