package blackout

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/storage/damagetest"
)

// readEndState adds what only runs with damage check.
func (s *damageSite) readEndState(auditor *client) (*endState, error) {
	s.electPreferred(auditor)
	end, err := s.site.readEndState(auditor)
	if err != nil {
		return nil, err
	}
	end.certain = slices.DeleteFunc(end.certain, s.wasSkipped)
	for _, n := range s.running() {
		parts := n.Broker().Parts()
		for _, d := range parts.Store.Damage.Current() {
			end.unhealed = append(end.unhealed, fmt.Sprintf("%s: %+v", n.Name(), d))
		}
		for topic := range parts.View.Snapshot().Topics() {
			for _, p := range topic.Partitions {
				if !simulator.InSync(&p) {
					end.outOfSync = append(end.outOfSync, fmt.Sprintf("%s-%d has %v, says %s", topic.Name, p.ID, p.ISR, n.Name()))
				}
			}
		}
		if slices.ContainsFunc(s.warningsOf(n), func(line string) bool { return strings.Contains(line, "this leader lacks committed records") }) {
			end.ledWhileSetBack = true
		}
		if !slices.Contains(s.damaged, n) {
			alarms := slices.DeleteFunc(s.warningsOf(n), func(line string) bool { return !damagetest.IsAlarm(line) })
			end.falseAlarms = append(end.falseAlarms, alarms...)
		}
	}
	return end, s.useIndexes(auditor, end)
}

// electPreferred lets the victim lead its partitions again. So the auditor reads from a healed replica, with its indexes.
func (s *damageSite) electPreferred(auditor *client) {
	for _, n := range s.running() {
		if _, isController := n.Broker().Parts().Controller.Active(); isController {
			// The other checks find a replica that cannot lead.
			_, _ = ask[*kmsg.ElectLeadersResponse](auditor, n.ID, &kmsg.ElectLeadersRequest{TimeoutMillis: 2000}, 1)
		}
	}
	time.Sleep(250 * time.Millisecond)
}

// useIndexes searches for each timestamp of the topics whose own files were damaged, and fetches from the offset of its record.
func (s *damageSite) useIndexes(auditor *client, end *endState) error {
	var last entry
	for _, e := range end.visible {
		isDamaged := slices.ContainsFunc(s.damagedPaths, func(path string) bool { return strings.HasPrefix(path, e.TopicPartition.String()) })
		if !isDamaged || e.Topic == last.Topic && e.timestamp == last.timestamp {
			continue
		}
		last = e
		leader, err := auditor.leader(e.Topic)
		if err != nil {
			return err
		}
		offset, err := auditor.listOffset(leader, e.Topic, e.timestamp)
		if err != nil {
			return fmt.Errorf("search for the timestamp of %v: %w", e.place, err)
		}
		end.lookups = append(end.lookups, lookup{timestamp: e.timestamp, found: at(e.Topic, offset)})
		first, err := s.seek(auditor, leader, e.place)
		if err != nil {
			return err
		}
		end.seeks = append(end.seeks, seek{from: e.place, first: first})
	}
	return nil
}

// seek fetches once from a place. It returns the offset of the first record, or −1.
func (s *damageSite) seek(auditor *client, leader int32, from place) (first int64, err error) {
	first = -1
	c := newConsumer(auditor, func(e entry) {
		s.history.addSeen(auditor.name, e)
		if first < 0 {
			first = e.offset
		}
	})
	c.positions[from.Topic] = from.offset
	err = c.fetch(leader, []string{from.Topic})
	return first, err
}

// warningsOf returns the warnings and errors of a broker. It leaves out repetitions.
func (s *damageSite) warningsOf(n *simulator.Node) (lines []string) {
	seen := map[string]bool{}
	for line := range strings.Lines(s.warnings.String()) {
		when, text, _ := strings.Cut(strings.TrimSpace(line), " ")
		if strings.Contains(text+" ", fmt.Sprintf(" on=%d ", n.ID)) && !seen[text] {
			seen[text] = true
			_, clock, _ := strings.Cut(when, "T") // the clock of a bubble starts at midnight
			lines = append(lines, clock+" "+text)
		}
	}
	return lines
}

// noteWarnings adds the brokers' first warnings to the history.
func (s *damageSite) noteWarnings() {
	for _, n := range s.Nodes {
		shown := 15
		if slices.Contains(s.damaged, n) {
			shown = 50
		}
		lines := s.warningsOf(n)
		s.Note("%s has %d different warnings:\n      %s", n.Name(), len(lines), strings.Join(lines[:min(shown, len(lines))], "\n      "))
	}
}
