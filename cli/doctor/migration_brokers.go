package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cli/client"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/service"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

func (m *migration) liveBrokers() (live []zkmeta.BrokerRegistration) {
	m.children(zkmeta.BrokerIDsPath, func(name string, data []byte) {
		id, err := strconv.ParseInt(name, 10, 32)
		if err != nil {
			return
		}
		b, err := zkmeta.DecodeBrokerRegistration(int32(id), data)
		if err != nil {
			m.Problems = append(m.Problems, diagnose.UnreadableRegistration(err))
			return
		}
		live = append(live, b)
	})
	slices.SortFunc(live, func(a, b zkmeta.BrokerRegistration) int { return int(a.ID) - int(b.ID) })
	return live
}

// examineBrokers asks the brokers for their releases and settings.
func (m *migration) examineBrokers(ctx context.Context, live []zkmeta.BrokerRegistration) {
	for _, b := range live {
		m.facts.Running = append(m.facts.Running, b.ID)
		if err := m.examineBroker(ctx, b); err != nil {
			m.facts.Silent = append(m.facts.Silent, b.ID)
			m.skip(fmt.Sprintf("release and settings of broker %d", b.ID), err)
		}
	}
	if len(live) > 0 && len(m.facts.Releases) == len(live) {
		releases := slices.Compact(slices.Sorted(maps.Values(m.facts.Releases)))
		m.good("%s with these releases of Kafka: %s.", text.CountAs(len(live), "broker runs", "brokers run"), strings.Join(releases, ", "))
	}
}

// examineBroker records the release of one broker, and those of its settings that would keep Gracchus from replacing it.
func (m *migration) examineBroker(ctx context.Context, b zkmeta.BrokerRegistration) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	clientConfig := *m.cfg.Client
	address := endpointFor(b, clientConfig.Settings)
	if address == "" {
		return errors.New("none of its listeners fits the settings of the client; see --command-config")
	}
	clientConfig.Servers = []string{address}
	cl, err := clientConfig.Connect(ctx)
	if err != nil {
		return err
	}
	defer cl.Close()
	seed := cl.SeedBrokers()[0]
	known, err := admin.Versions(ctx, seed)
	if err != nil {
		return err
	}
	if release := releaseOf(kversion.FromApiVersionsResponse(known)); release != "" {
		m.facts.Releases[b.ID] = release
	}
	settings, err := admin.BrokerSettings(ctx, seed, b.ID)
	if err != nil {
		return err
	}
	given := map[string]string{} // the settings that somebody has set, without defaults
	for _, c := range settings {
		switch {
		case c.Value == nil: // not set, or a secret
		case c.Name == "inter.broker.protocol.version":
			m.facts.Protocols[b.ID] = *c.Value
		case c.Source != kmsg.ConfigSourceDefaultConfig:
			given[c.Name] = *c.Value
		}
	}
	where := fmt.Sprintf("broker %d", b.ID)
	const noPropertiesFile = "" // the settings come from the running broker
	m.facts.Directories = appendFindings(m.facts.Directories, where, service.Unusable(sampleDirectories(given), noPropertiesFile)...)
	m.facts.Refused = appendFindings(m.facts.Refused, where, config.CheckBrokerValues(given)...)
	return nil
}

// releaseNumber finds the first release in a guess such as "between v3.5 and v3.7".
var releaseNumber = regexp.MustCompile(`[0-9]+\.[0-9]+`)

// releaseOf returns the release of Kafka whose requests a broker knows, or "". Every broker that knows the Fetch version of
// Kafka 3.9 counts as 3.9.
func releaseOf(known *kversion.Versions) string {
	const fetchKey, fetchVersionOf39 = 1, 17
	if highest, _ := known.LookupMaxKeyVersion(fetchKey); highest >= fetchVersionOf39 {
		return "3.9" // Gracchus counts as 3.9 too, because it speaks that release's protocol between brokers
	}
	return releaseNumber.FindString(known.VersionGuess())
}

// sampleDirectories returns those log directories of a running broker that come from Kafka's default or its sample files,
// such as /tmp/kafka-logs. Gracchus cannot use temporary directories when it runs as a service. Other temporary directories are
// not reported here, because somebody may have chosen them on purpose, for a trial.
func sampleDirectories(given map[string]string) (dirs []string) {
	for dir := range strings.SplitSeq(cmp.Or(given["log.dirs"], given["log.dir"], "/tmp/kafka-logs"), ",") {
		dir = strings.TrimSpace(dir)
		if strings.HasPrefix(dir, "/tmp/kafka") {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// connect returns a client of the brokers that run.
func (m *migration) connect(ctx context.Context, live []zkmeta.BrokerRegistration) (*client.Client, error) {
	clientConfig := *m.cfg.Client
	clientConfig.Servers = nil
	for _, b := range live {
		if address := endpointFor(b, clientConfig.Settings); address != "" {
			clientConfig.Servers = append(clientConfig.Servers, address)
		}
	}
	if len(clientConfig.Servers) == 0 {
		return nil, errors.New("no running broker has a listener that fits the settings of the client; see --command-config")
	}
	return clientConfig.Connect(ctx)
}

// endpointFor returns an address of a broker at which a client with these settings can authenticate, or "".
func endpointFor(b zkmeta.BrokerRegistration, c *config.Client) string {
	for _, e := range b.Endpoints {
		if fits(e.SecurityProtocol, c) {
			return net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port)))
		}
	}
	return ""
}
