package admin

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/gracchus-mq/gracchus/protocol/report"
)

const softwareName, softwareVersion = "gracchus", "1"

// OwnSoftware returns the option that makes a client report the same software name as [Versions] does. Otherwise a broker
// would list one process as two applications.
func OwnSoftware() kgo.Opt { return kgo.SoftwareNameAndVersion(softwareName, softwareVersion) }

// A queue's worker gives back the records that it has fetched and not handled. The brokers do not raise the delivery count of these
// records if the client's software name is "kgo". So the worker reports that name, and sends "gracchus" as its version.
const workerSoftwareName, workerSoftwareVersion = "kgo", softwareName

// WorkerSoftware is like [OwnSoftware], for the client of a queue's worker.
func WorkerSoftware() kgo.Opt {
	return kgo.SoftwareNameAndVersion(workerSoftwareName, workerSoftwareVersion)
}

// ShownSoftware returns the software under which a client is listed. It gives a worker the name of the program's other clients.
func ShownSoftware(name, version string) (shownName, shownVersion string) {
	if name == workerSoftwareName && version == workerSoftwareVersion {
		return softwareName, softwareVersion
	}
	return name, version
}

// Versions asks a broker which requests and features it has.
func Versions(ctx context.Context, broker kmsg.Requestor) (*kmsg.ApiVersionsResponse, error) {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName = softwareName
	req.ClientSoftwareVersion = softwareVersion
	return req.RequestWith(ctx, broker)
}

// Knows reports whether a broker knows this version of a request, or a later one.
func Knows(versions *kmsg.ApiVersionsResponse, key kmsg.Key, version int16) bool {
	return slices.ContainsFunc(versions.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
		return k.ApiKey == key.Int16() && k.MaxVersion >= version
	})
}

// HasFeature reports whether a feature has at least this level in the whole cluster.
func HasFeature(versions *kmsg.ApiVersionsResponse, name string, level int16) bool {
	return slices.ContainsFunc(versions.FinalizedFeatures, func(f kmsg.ApiVersionsResponseFinalizedFeature) bool {
		return f.Name == name && f.MaxVersionLevel >= level
	})
}

// BrokerVersion returns the program and the version of a broker, such as "Kafka 3.9". It returns "" if the broker
// does not tell. It needs DESCRIBE_CONFIGS on the cluster.
func BrokerVersion(ctx context.Context, broker kmsg.Requestor, id int32) string {
	// The request names two settings:
	//   - report.VersionName is the version of Gracchus.
	//   - In Kafka, the default of inter.broker.protocol.version is the release, such as "3.9-IV0". The synonyms include it.
	const protocol = "inter.broker.protocol.version"
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.IncludeSynonyms = true
	req.Resources = []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker,
		ResourceName: strconv.Itoa(int(id)),
		ConfigNames:  []string{report.VersionName, protocol},
	}}
	resp, err := req.RequestWith(ctx, broker)
	if err != nil || len(resp.Resources) != 1 || resp.Resources[0].ErrorCode != 0 {
		return ""
	}
	values := map[string]kmsg.DescribeConfigsResponseResourceConfig{}
	for _, c := range resp.Resources[0].Configs {
		values[c.Name] = c
	}
	if version := values[report.VersionName].Value; version != nil {
		return "Gracchus " + *version
	}
	for _, synonym := range values[protocol].ConfigSynonyms {
		if synonym.Source == kmsg.ConfigSourceDefaultConfig && synonym.Value != nil {
			number, _, _ := strings.Cut(*synonym.Value, "-")
			return "Kafka " + number
		}
	}
	return guessKafkaVersion(ctx, broker)
}

// guessKafkaVersion derives the version from the requests that a broker knows.
func guessKafkaVersion(ctx context.Context, broker kmsg.Requestor) string {
	resp, err := Versions(ctx, broker)
	if err != nil || resp.ErrorCode != 0 {
		return ""
	}
	return "Kafka " + strings.TrimPrefix(kversion.FromApiVersionsResponse(resp).VersionGuess(), "v")
}
