package diagnose

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// endedDamageShown is how long damage stays a warning after it was found, if it has ended: it was repaired, skipped or removed. That
// covers a weekend.
const endedDamageShown = 3 * 24 * time.Hour

// damagedFiles returns one problem for each state that the damage of a broker has.
func damagedFiles(broker int32, all []replicastatus.Damage, now time.Time) []Problem {
	var found causes[replicastatus.DamageState]
	for _, d := range slices.SortedFunc(slices.Values(all), replicastatus.CompareDamage) {
		if !d.State.Ended() || now.Sub(d.Found) < endedDamageShown {
			found.add(d.State, func() string { return damageName(d) })
		}
	}
	return found.problems(func(state replicastatus.DamageState, n int) Problem {
		parts := text.CountAs(n, "damaged part of a file", "damaged parts of files")
		switch state {
		case replicastatus.DamageFound:
			return Problem{Level: Failure, Check: CheckDamagedFiles,
				What: fmt.Sprintf("Broker %d has %s, and the repair has not ended.", broker, parts),
				Do: "The broker copies the records from another replica, so make sure that all replicas run. " +
					"`gracchus cluster damage` says what the repair waits for."}
		case replicastatus.DamageUnrepairable:
			return Problem{Level: Failure, Check: CheckDamagedFiles,
				What: fmt.Sprintf("Broker %d has %s that no replica has intact. Consumers stop there.", broker, parts),
				Do: "See them with `gracchus cluster damage`. Restore the records from a copy of the disk, " +
					"or give them up with `gracchus cluster skip-damage TOPIC --partition NUMBER`."}
		}
		if replicastatus.MayLackEnded(all) {
			parts = "at least " + parts
		}
		return Problem{Level: Warning, Check: CheckEndedDamage,
			What: fmt.Sprintf("Broker %d had %s in the last 3 days. %s", broker, parts, endingOf(state)),
			Do: "Look for errors of the disk in the kernel's log and with `smartctl`. " +
				"`gracchus cluster scrub TOPIC` checks a topic now."}
	})
}

func endingOf(state replicastatus.DamageState) string {
	switch state {
	case replicastatus.DamageSkipped:
		return "An operator has given up the records."
	case replicastatus.DamageRemoved:
		return "Retention or a truncation has removed the damage."
	}
	// A log that the broker no longer trusts counts as repaired, although it may still wait for other replicas.
	return "It has repaired the damage, or has stopped trusting the content."
}

// damageName returns a text such as "orders-0 (offsets 60 to 99 in /data/orders-0/00000000000000000000.log: wrong checksum)".
func damageName(d replicastatus.Damage) string {
	facts := strings.TrimSuffix(d.Remarks(), ".")
	if d.Topic == "" {
		return fmt.Sprintf("%s (%s)", d.File, facts)
	}
	place := d.File
	if d.Offsets() != "" {
		place = "offsets " + d.Offsets() + " in " + d.File
	}
	return fmt.Sprintf("%s-%d (%s: %s)", d.Topic, d.Partition, place, facts)
}

// scrubbedDisks finds the disks that are damaged again and again, and those that the scrubber has not checked in time.
func scrubbedDisks(broker int32, dirs []replicastatus.Directory) (problems []Problem) {
	for _, d := range dirs {
		where := fmt.Sprintf("Log directory %s of broker %d", d.Path, broker)
		if d.ShouldBeReplaced() {
			problems = append(problems, Problem{Level: Warning, Check: CheckDiskToReplace,
				What: fmt.Sprintf("%s was damaged in %d separate incidents within 30 days.", where, d.Incidents),
				Do:   "Replace the disk, while all other replicas of its partitions are in sync. Also test the host's memory and cables."})
		}
		if !d.Overdue {
			continue
		}
		p := Problem{Level: Warning, Check: CheckOverdueScrub,
			What: fmt.Sprintf("%s was %s, so damage can stay unnoticed.", where, lastCheck(d)),
			Do: "See the progress with `gracchus cluster scrub`. If it is too slow, raise gracchus.log.scrub.max.bytes.per.second " +
				"or gracchus.log.scrub.period.ms."}
		if d.Pass.Error != "" {
			p.Do = fmt.Sprintf("Correct what keeps the scrubber from a log: %s.", d.Pass.Error)
		}
		problems = append(problems, p)
	}
	return problems
}

func lastCheck(d replicastatus.Directory) string {
	if d.Checked.IsZero() {
		return "not checked completely yet"
	}
	return "last checked completely on " + d.Checked.UTC().Format("2006-01-02 at 15:04 UTC")
}

// LastChecks says when the log directories of some brokers were last checked. It names those that have waited longest.
func LastChecks(byBroker map[int32][]replicastatus.Directory) string {
	type check struct {
		at   time.Time
		text string
	}
	var checks []check
	for broker, dirs := range byBroker {
		for _, d := range dirs {
			one := check{at: d.Checked, text: fmt.Sprintf("%s of broker %d was %s", d.Path, broker, lastCheck(d))}
			if d.Off {
				one.text += " (the scrubber is off)"
			}
			checks = append(checks, one)
		}
	}
	slices.SortFunc(checks, func(a, b check) int { return cmp.Or(a.at.Compare(b.at), cmp.Compare(a.text, b.text)) })
	var texts []string
	for _, one := range checks {
		texts = append(texts, one.text)
	}
	const most = 3
	if len(texts) > most {
		return strings.Join(texts[:most], ", ") + "; `gracchus cluster scrub` shows the other directories"
	}
	return strings.Join(texts, ", ")
}
