package cli

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/internal/testkit/smallcluster"
)

// The addresses of the two sites of a mirror.
const (
	oldSite = "127.0.0.2:9092"
	newSite = simulator.HostAddress
)

// sites are two simulated clusters of one broker that can reach each other.
type sites struct {
	t       *testing.T
	network *simulator.Host
	dir     string                       // the folder of both brokers for the files of sources
	brokers map[string]*simulator.Broker // by address
}

// useSites prepares the sites, and starts no broker. The commands begin at newSite.
func useSites(t *testing.T) *sites {
	advanceToToday()
	s := &sites{t: t, network: simulator.NewHost(), dir: t.TempDir(), brokers: map[string]*simulator.Broker{}}
	useNetwork(t, s.network.Dial)
	useServers(t, newSite)
	s.writeSource("old", "bootstrap.servers="+oldSite)
	return s
}

// writeSource writes the file with which a broker reaches a source.
func (s *sites) writeSource(name, text string) {
	s.t.Helper()
	if err := os.WriteFile(filepath.Join(s.dir, name+".properties"), []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
}

// start starts the broker of a site. Each property is name=value.
func (s *sites) start(address string, properties ...string) {
	s.t.Helper()
	all := smallcluster.Properties(1)
	all["listeners"] = "PLAINTEXT://" + address
	all["gracchus.mirror.sources.dir"] = s.dir
	for _, p := range properties {
		name, value, _ := strings.Cut(p, "=")
		all[name] = value
	}
	b := s.network.Neighbour().Start(s.t, all)
	s.brokers[address] = b
	s.t.Cleanup(func() {
		if err := b.Stop(context.Background()); err != nil {
			s.t.Error(err)
		}
	})
}

// useMirrorSource starts the old site with the topics orders and audit. The source "empty" has a file without settings.
func useMirrorSource(t *testing.T) *sites {
	s := useSites(t)
	s.writeSource("empty", "")
	s.start(oldSite, "gracchus.create.topics=orders,audit")
	return s
}
