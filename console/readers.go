package console

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/clients"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/clientstatus"
)

// readers has the groups and queues that read a topic.
type readers struct {
	Rows  []readerRow // those with the most lag first
	More  int         // the number of rows that do not fit on the page
	Notes []string
}

type readerRow struct {
	Name    string
	State   string    // only for a group
	Streams bool      // it is a streams group
	Queue   *queueRow // nil for a group
	Members int       // for a group, the members with partitions of the topic; for a queue, all workers
	Lag     lagSum    // the lag in this topic
}

// readers returns the groups that have committed offsets in a topic or have its partitions assigned, and the
// queues that read it.
func (r *request) readers(topic string) readers {
	var groups, queues readers
	var reads sync.WaitGroup
	reads.Go(func() { groups = r.groupsReading(topic) })
	reads.Go(func() { queues = r.queuesReading(topic) })
	reads.Wait()
	rows := append(groups.Rows, queues.Rows...)
	slices.SortFunc(rows, func(a, b readerRow) int {
		return cmp.Or(cmp.Compare(b.Lag.Records, a.Lag.Records), cmp.Compare(a.Name, b.Name))
	})
	shown := min(len(rows), rowsPerPage)
	return readers{Rows: rows[:shown], More: len(rows) - shown, Notes: slices.Concat(groups.Notes, queues.Notes)}
}

// readerNames returns the names of the groups and queues in found. If there are none, it names the clients that read the topic.
func (r *request) readerNames(topic string, found readers) (names []string) {
	for _, row := range found.Rows {
		names = append(names, row.Name)
	}
	if len(names) > 0 {
		return names
	}
	ctx, cancel := context.WithTimeout(r.Context(), stepTimeout)
	defer cancel()
	list, err := clients.Read(ctx, r.client, r.ownBroker(), clients.Query{Filter: clientstatus.Filter{Topic: topic}})
	if err != nil {
		return nil // for example, the user is not allowed to list the clients
	}
	for _, a := range list.Applications {
		isReading := a.Connections > 0 && slices.Contains(clients.TopicNames(a.Read), topic)
		if isReading && !protocol.IsConsole(a.ClientID) && len(names) < rowsPerPage {
			names = append(names, "client "+quote(a.ClientID)+" of "+a.User)
		}
	}
	return names
}

// groupsReading returns a row for each group that has committed offsets in a topic, or has partitions of it assigned.
func (r *request) groupsReading(topic string) readers {
	// Read the members' assignments and the list of groups in parallel.
	var members *assignments
	var waitErr error // readAssignments itself never fails, so this means that the wait for it has ended without a result
	var reading sync.WaitGroup
	reading.Go(func() { members, waitErr = r.cluster().assignments(r.Context()) })
	list, err := r.cluster().groups(r.Context())
	reading.Wait()
	if err == nil {
		err = waitErr
	}
	if err != nil {
		return readers{Notes: []string{"The groups are missing: " + explain(err) + "."}}
	}
	found := readers{Notes: slices.Clone(list.Notes)}
	isIncomplete := members.err != nil // some groups could not be described
	if isIncomplete && len(found.Notes) == 0 {
		found.Notes = []string{"The members of some groups are missing: " + explain(members.err) + "."}
	}
	for i, g := range list.Groups {
		lag, committed := list.lagIn(topic, i)
		n, assigned := members.byTopic[topic][g.Name]
		if !committed && !assigned {
			continue
		}
		if n == 0 && isIncomplete && g.State != "Empty" {
			n = unknown // the group has members, and may be one of those that could not be described
		}
		found.Rows = append(found.Rows, readerRow{Name: g.Name, State: g.State, Streams: g.Type == admin.StreamsGroup, Members: n, Lag: lag})
	}
	return found
}

// queuesReading returns a row for each queue that has partitions of a topic. The row's lag counts only these partitions.
func (r *request) queuesReading(topic string) (found readers) {
	list, err := r.cluster().queues(r.Context())
	if err != nil {
		return readers{Notes: []string{"The queues are missing: " + explain(err) + "."}}
	}
	for i := range list.Rows {
		q := &list.Rows[i]
		if q.Err != nil && len(found.Notes) == 0 {
			found.Notes = queueNotes(q.Queue)
		}
		ofTopic := slices.DeleteFunc(slices.Clone(q.Partitions), func(p diagnose.QueuePartition) bool { return p.Topic != topic })
		part := diagnose.Queue{Partitions: ofTopic}
		if len(part.Partitions) > 0 {
			found.Rows = append(found.Rows, readerRow{Name: q.Name, Queue: q, Members: q.Workers, Lag: lagSum{Records: part.Total().Lag}})
		}
	}
	return found
}

// assignments says which groups have partitions of which topics. A group can read without ever committing.
type assignments struct {
	byTopic map[string]map[string]int // the number of members, by topic and group
	err     error                     // why some groups are missing
}

func (c clusterReader) assignments(ctx context.Context) (*assignments, error) {
	return c.session.assigned.getWithAdmission(ctx, c.memory.admit, keepTime, c.readAssignments)
}

// readAssignments asks for the assignments of all groups. It puts an error into the result, so that the groups that could be
// read are still shown.
func (c clusterReader) readAssignments(ctx context.Context) (*assignments, error) {
	listed, listErr := c.listGroups(ctx)
	byTopic, err := admin.CountReaders(ctx, c.client, listed)
	if listErr != nil {
		err = listErr
	}
	return &assignments{byTopic: byTopic, err: err}, nil
}
