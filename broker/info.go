package broker

import (
	"path/filepath"
	"slices"

	"github.com/gracchus-mq/gracchus/broker/internal/health"
	"github.com/gracchus-mq/gracchus/config"
)

// Info says how to reach a running broker, and where its data lies.
type Info struct {
	ClusterID string
	// Endpoints are the addresses that this broker advertises, one for each listener.
	Endpoints []config.Listener
	Dirs      []string // the log directories, as absolute paths
	Console   string   // the URL of the console, "" if it is off
}

// Info describes the broker. Call it between Start and Stop.
func (b *Broker) Info() Info {
	p := b.parts
	_, endpoints := p.listeners.Current()
	info := Info{ClusterID: p.clusterID, Endpoints: slices.Clone(endpoints), Console: p.web.URL()}
	for _, dir := range p.cfg.Storage.Dirs {
		if path, err := filepath.Abs(dir); err == nil {
			dir = path
		}
		info.Dirs = append(info.Dirs, dir)
	}
	return info
}

// Progress says in a few words what Start is doing, such as "logs: 1200 of 10000 are open". It
// returns "" before and after Start. Any goroutine may call it.
func (b *Broker) Progress() string {
	if state := b.parts.health.State(); state != health.Starting && state != health.Recovering {
		return ""
	}
	return b.parts.health.Progress()
}
