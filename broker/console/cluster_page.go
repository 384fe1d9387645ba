package console

import (
	"net"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func newAdmin(client *kgo.Client) *kadm.Client { return kadm.NewClient(client) }

func hostPort(host string, port int32) string { return net.JoinHostPort(host, strconv.Itoa(int(port))) }

// clusterPage is what cluster_page.templ shows.
type clusterPage struct {
	*overview
	Versions   map[int32]string // by broker
	Partitions int
	Behind     int
	Offline    int
	Bytes      int64
}

func showCluster(r *request) error {
	versions := make(chan map[int32]string, 1)
	go func() { versions <- r.versions() }()
	o, err := r.overview()
	known := <-versions
	if err != nil {
		return err
	}
	p := clusterPage{overview: o, Versions: known, Bytes: unknown}
	for _, t := range o.Topics {
		p.Partitions += t.Partitions
		p.Behind += t.Behind
		p.Offline += t.Offline
	}
	for _, d := range o.Dirs {
		if d.Bytes >= 0 {
			p.Bytes = max(p.Bytes, 0) + d.Bytes
		}
	}
	return r.show(page{title: "Cluster", content: p.html()})
}
