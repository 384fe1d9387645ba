package simulator

import (
	"math/rand/v2"
	"time"

	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// Node is the host of one broker in a cluster. Its disk outlasts the broker's processes.
type Node struct {
	ID    int32
	Disk  *vfstest.Mem
	Boots int // counts the reboots. A broker that starts after one knows that it may have lost records.

	// BeforeCall, if it is not nil at the start of a process, sees each operation of that process on the disk.
	BeforeCall func(*vfstest.Mem, vfstest.Call)
	// Route, if not nil, replaces each address that the broker dials.
	Route func(address string) string

	cluster    *Cluster
	properties map[string]string
	process    *process // nil before the first start, and after Stop, Kill or PowerOff
}

// Name returns the name of the node on the network.
func (n *Node) Name() string { return BrokerHost(n.ID) }

// Broker returns the running broker. It returns nil until the broker has started.
func (n *Node) Broker() *Broker {
	if n.process == nil {
		return nil
	}
	return n.process.broker.Load()
}

// Start starts a process, unless the node has one. It does not wait for the broker.
func (n *Node) Start() {
	if n.process == nil {
		n.process = startProcess(n)
	}
}

// Kill is kill -9: everything that was written stays.
func (n *Node) Kill() {
	if n.process == nil {
		return
	}
	n.process.net.Kill()
	n.process.store.detach(func() { n.Disk = n.Disk.Kill() })
	n.process.cancel()
	n.process = nil
}

// PowerOff turns the node off. It loses a random part of the data that was not synced.
func (n *Node) PowerOff(rnd *rand.Rand) {
	if n.process == nil {
		return
	}
	n.process.net.PowerOff()
	n.process.store.detach(func() { n.Disk = n.Disk.Crash(rnd) })
	n.Boots++
	n.process.cancel()
	n.process = nil
}

// writeBackDelay is how long Linux keeps written data in memory, by default.
const writeBackDelay = 30 * time.Second

// PowerOffLikeLinux is PowerOff on a host that writes data back by itself. Each file can lose only its last 30 s or less.
func (n *Node) PowerOffLikeLinux(rnd *rand.Rand) {
	if n.process != nil {
		n.Disk.WriteBackOld(rnd, writeBackDelay)
		n.PowerOff(rnd)
	}
}

// Terminate is SIGTERM. It does not wait for the end of the process, which can take long.
func (n *Node) Terminate() {
	if n.process != nil {
		n.process.terminated = true
		n.process.cancel()
	}
}

// Stop terminates the process, and waits for its end.
func (n *Node) Stop() {
	if n.process != nil {
		n.Terminate()
		n.awaitEnd()
	}
}

// HasProcess reports whether the node has a process. Its broker may still be starting, or be stopping.
func (n *Node) HasProcess() bool { return n.process != nil }

// Ended returns a channel that is closed when the current process has ended.
func (n *Node) Ended() <-chan struct{} { return n.process.ended }

// Restart waits for the end of a terminated process, and starts a new one. It leaves a process alone that nobody has
// terminated: after Terminate, another fault may have killed and started the broker.
func (n *Node) Restart() {
	if n.process != nil && n.process.terminated {
		n.awaitEnd()
	}
	n.Start()
}

// stopLimit is how long a broker may take to stop, whatever links are cut. It tries to hand over
// its leaderships three times, and waits for a connection each time.
const stopLimit = time.Minute

// awaitEnd waits for the end of a terminated process.
func (n *Node) awaitEnd() {
	select {
	case <-n.process.ended:
	case <-time.After(stopLimit):
		n.cluster.Violation("broker %d has not stopped within %v", n.ID, stopLimit)
	}
	n.process = nil
}

func (n *Node) allProperties() map[string]string {
	all := merged(map[string]string{"log.dirs": "/a"}, MemberProperties(int(n.ID)), n.properties)
	if n.cluster.embedded {
		all["zookeeper.connect"] = "embedded"
	}
	return all
}

// MainLog returns a replica of the main topic, or nil.
func (n *Node) MainLog(partition int32) (log *commitlog.Log) {
	if running := n.Broker(); running != nil {
		log, _ = running.Parts().Store.Log(MainPartition(partition))
	}
	return log
}
