package kubernetes

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/gracchus-mq/gracchus/cli/kubernetes/kubeapi"
)

const topologyAnnotation = "gracchus/topology"

// topology has the values of the Helm chart that a rolling restart cannot change. charts/gracchus/templates/_checks.tpl writes
// it as JSON into the annotation of the pods.
type topology struct {
	FirstBrokerID string
	Servers       string // the size of the release's own ZooKeeper ensemble; "0" if it has none
	Embedded      bool   // the broker runs ZooKeeper in its own process
	Security      string // such as "tls=true scram=false"
	Maintenance   bool   // all brokers are stopped, so old and new ones never run together
}

// checkTopology refuses a change that would split the cluster, or lose its state. It repeats the checks of _checks.tpl, which
// work only during helm upgrade: a rollback does not render the templates, and Argo CD renders them without access to the cluster.
func checkTopology(running, wanted kubeapi.Metadata) error {
	before := running.Annotations[topologyAnnotation]
	after := wanted.Annotations[topologyAnnotation]
	var old, next topology
	oldErr := json.Unmarshal([]byte(before), &old)
	nextErr := json.Unmarshal([]byte(after), &next)
	if err := errors.Join(oldErr, nextErr); err != nil {
		return fmt.Errorf("the annotation %s of %s is missing or damaged; with an old chart, first upgrade to the previous release: %w",
			topologyAnnotation, running.Name, err)
	}
	const refused = "the upgrade is refused: "
	stopped := old.Maintenance || next.Maintenance
	switch {
	case old.FirstBrokerID != next.FirstBrokerID:
		return fmt.Errorf(refused+"firstBrokerId must stay %s, because the volumes belong to these ids", old.FirstBrokerID)
	case old.Servers != next.Servers && old.Servers != "0" && next.Servers != "0":
		return fmt.Errorf(refused+"zookeeper.servers must stay %s, because another ensemble can lose the cluster's state", old.Servers)
	case (old.Servers != next.Servers || old.Embedded != next.Embedded) && !stopped:
		return errors.New(refused + "another ZooKeeper lacks the brokers' topics. Take a backup, upgrade with maintenance=true, and restore it")
	case old.Security != next.Security && !stopped:
		return fmt.Errorf(refused+"brokers with %s cannot talk to brokers with %s. Upgrade with maintenance=true first",
			old.Security, next.Security)
	}
	return nil
}
