package console

import (
	"net"
	"strconv"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
)

func hostPort(host string, port int32) string { return net.JoinHostPort(host, strconv.Itoa(int(port))) }

type clusterPage struct {
	*overview                   // what the user can see of the cluster: its topics, log directories (Dirs) and so on
	Versions   map[int32]string // by broker
	Partitions int
	Behind     int        // the number of under-replicated partitions
	Offline    int        // the number of partitions that serve nobody
	Bytes      int64      // the size of all log directories, or unknown
	Diagnosis  *diagnosis // the problems that the health checks have found; nil if they have not run yet
	Plots      *plots     // of the traffic
}

const maxStartProblems = 5 // how many problems the template lists

// showCluster serves the console's start page. It reads the versions, the plots and the overview at the same time.
func showCluster(r *request) error {
	versions := make(chan map[int32]string, 1)
	go func() { versions <- r.cluster().versions(r.Context()) }()
	traffic := make(chan *plots, 1)
	go func() { traffic <- r.clusterPlots() }()
	o, err := r.cluster().overview(r.Context())
	known := <-versions
	plots := <-traffic
	if err != nil {
		return err
	}
	p := clusterPage{overview: o, Versions: known, Bytes: unknown, Plots: plots, Diagnosis: r.diagnosisSoon()}
	for _, t := range o.Topics {
		p.Partitions += t.Partitions
		p.Behind += t.Behind
		p.Offline += t.Offline
	}
	for _, d := range o.Dirs {
		p.Bytes = diagnose.AddKnown(p.Bytes, d.Bytes)
	}
	return r.show(page{title: "Cluster", scripts: []string{"plot.js"}, content: p.html()})
}
