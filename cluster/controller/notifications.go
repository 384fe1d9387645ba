package controller

// Brokers notify the controller by creating znodes. The controller reads these, acts on them, and deletes them by their names.

// readLogDirEvents handles notifications of brokers whose replicas have changed state, for example because a log directory has failed.
// It sends these brokers LeaderAndIsr for all of their replicas. Their responses show which replicas are offline.
//
// Gracchus uses the notification for one more case than Kafka. A new leader that may have lost records first compares its log with
// those of the other replicas, and notifies the controller when it has finished.
func (t *term) readLogDirEvents() error {
	ids, names, err := t.zk.Requests.LogDirEvents(t.ctx, t.watch.logDirs)
	if err != nil {
		return err
	}
	for _, id := range ids {
		b, live := t.st.brokers[id]
		if !live || b.outbox == nil { // without an outbox, no request can be sent
			continue
		}
		t.logger.Warn("a broker reports a change of its replicas: it has compared logs for an election, "+
			"or a log directory failed, hangs, or works again; asking it for their state", "broker", id)
		var updates brokerUpdates
		for _, p := range t.st.hostedBy(id) {
			// This is Kafka's IsNew. The replicas were assigned earlier, so the broker must not take a lost log for a new one.
			const mayCreateLog = false
			updates.addRoles(p, []int32{id}, mayCreateLog)
		}
		updates.enqueue(t.st)
	}
	if err := t.fenced.DeleteLogDirEvents(t.ctx, names); err != nil {
		return err
	}
	// Retry the deletions of topics that these brokers have held up, because a log directory that hung may work again.
	return t.deleter.retry(ids)
}

// readISRChanges handles ISR changes that leaders with an inter-broker protocol before 2.7 wrote to ZooKeeper themselves. It
// reads the new states and sends them to all brokers.
func (x *isrChanger) readISRChanges() error {
	tps, names, err := x.zk.Requests.ISRChanges(x.ctx, x.watch.isrChanges)
	if err != nil {
		return err
	}
	entries, err := x.zk.Topics.PartitionStates(x.ctx, tps)
	if err != nil {
		return err
	}
	var updates brokerUpdates
	for _, e := range entries {
		p, known := x.st.partition(e.TopicPartition)
		if known && e.Err == nil && p.inUse() {
			x.st.setState(p, e.State, e.ZkVersion)
			updates.addState(p)
		}
	}
	updates.enqueue(x.st)
	return x.fenced.DeleteISRChanges(x.ctx, names)
}

// dropNotifications deletes notifications for earlier controllers, because a new term reads
// the whole state anyway. Its reads also set the watches for new notifications.
func (t *term) dropNotifications() error {
	_, names, err := t.zk.Requests.LogDirEvents(t.ctx, t.watch.logDirs)
	if err != nil {
		return err
	}
	if err := t.fenced.DeleteLogDirEvents(t.ctx, names); err != nil {
		return err
	}
	_, names, err = t.zk.Requests.ISRChanges(t.ctx, t.watch.isrChanges)
	if err != nil {
		return err
	}
	return t.fenced.DeleteISRChanges(t.ctx, names)
}
