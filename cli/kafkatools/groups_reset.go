package kafkatools

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/offsetreset"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/group"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// resetTargets are the options that choose the new offsets, besides --from-file.
var resetTargets = []string{"to-earliest", "to-latest", "to-current", "to-offset", "shift-by", "to-datetime", "by-duration"}

// reset is one call of "gracchus group reset-offsets".
type reset struct {
	group string
	flags []string
	file  *offsetreset.File // the group's part of --from-file; nil if flags choose the offsets
}

func resetOffsets(c *call, groups []string) error {
	if _, err := c.oneOf(append([]string{"from-file"}, resetTargets...)...); err != nil {
		return err
	}
	if err := c.exclude("from-file", "topic"); err != nil { // Kafka would reset the other topics in the file too
		return err
	}
	resets, err := plannedResets(c, groups)
	if err != nil {
		return err
	}
	if c.has("execute") && len(resets) > 1 { // try them all first, so that a mistake changes nothing
		if _, err := runResets(c.quiet(), resets, false); err != nil {
			return err
		}
	}
	rows, err := runResets(c, resets, c.has("execute"))
	if err != nil {
		return err
	}
	switch {
	case c.has("export"):
		exportOffsets(c, rows)
	case len(groups) == 0:
		c.printf("\n")
	default:
		printTable(c, []column{
			{title: "GROUP", width: 15, grows: true},
			{title: "TOPIC", width: 15, grows: true},
			{title: "PARTITION", width: 10},
			{title: "NEW-OFFSET"},
		}, rows)
	}
	return nil
}

func plannedResets(c *call, groups []string) (resets []reset, err error) {
	if !c.has("from-file") {
		if _, err := c.oneOf("topic", "all-topics"); err != nil {
			return nil, err
		}
	}
	groups, err = resettableGroups(c, groups)
	if err != nil {
		return nil, err
	}
	if c.has("from-file") {
		return readResets(c, groups)
	}
	for _, name := range groups {
		resets = append(resets, reset{group: name, flags: append(c.pass("topic", "all-topics"), c.pass(resetTargets...)...)})
	}
	return resets, nil
}

// resettableGroups leaves out the groups with members, and prints Kafka's error for them. With --all-topics it also leaves out the
// groups without offsets, for which there is nothing to do.
func resettableGroups(c *call, names []string) (idle []string, err error) {
	err = c.withCluster(func(ctx context.Context, cl connect.Cluster) error {
		for _, name := range names {
			g, err := admin.GroupState(ctx, cl.Client.Client, name)
			if err != nil && !g.Missing() {
				return err
			}
			if offsetreset.CheckIdle(g) != nil {
				c.printf("\nError: Assignments can only be reset if the group '%s' is inactive, but the current state is %s.\n", name, g.State)
				continue
			}
			offsets, err := offsetreset.Current(ctx, cl.Admin, g)
			if err != nil && !g.Missing() {
				return err
			}
			if len(offsets) > 0 || !c.has("all-topics") {
				idle = append(idle, name)
			}
		}
		return nil
	})
	return idle, err
}

// readResets reads the file of --from-file, and keeps the entries of these groups.
func readResets(c *call, groups []string) (resets []reset, err error) {
	file, err := group.ReadOffsetFile(c.cmd, c.get("from-file"))
	if err != nil {
		return nil, err
	}
	byGroup := file.ByGroup()
	if byGroup[""] != nil && !hasOneGroup(c) {
		return nil, fmt.Errorf("%s: each line needs group,topic,partition,offset; with one --group, topic,partition,offset", file.Name)
	}
	var missing []string
	for _, name := range groups {
		part := byGroup[name]
		if hasOneGroup(c) {
			part = file // its entries need not name the group
		}
		if part == nil {
			missing = append(missing, name)
			continue
		}
		own, _, err := part.For(name)
		if err != nil {
			return nil, err
		}
		resets = append(resets, reset{group: name, file: own})
	}
	if len(missing) > 0 {
		problem := fmt.Sprintf("%s has no offsets of these groups: %s", file.Name, text.List(missing, 5))
		if len(resets) == 0 {
			return nil, errors.New(problem)
		}
		c.warn(problem)
	}
	return resets, nil
}

func hasOneGroup(c *call) bool { return len(c.values["group"]) == 1 }

// runResets returns a row for each partition with a new offset: the group, the topic, the partition and that offset.
func runResets(c *call, resets []reset, execute bool) (rows [][]any, err error) {
	for _, r := range resets {
		offsets, err := r.run(c, execute)
		if err != nil {
			return nil, err
		}
		for _, p := range offsets {
			if p.NewOffset != nil {
				rows = append(rows, []any{r.group, p.Topic, p.Partition, *p.NewOffset})
			}
		}
	}
	return rows, nil
}

func (r reset) run(c *call, execute bool) (offsets []group.ResetOffset, err error) {
	if r.file == nil {
		args := slices.Concat(r.flags, []string{fmt.Sprint("--execute=", execute), "--", r.group})
		err = c.captureJSON(&offsets, "group", "reset-offsets", args...)
		return offsets, err
	}
	err = c.withCluster(func(ctx context.Context, cl connect.Cluster) (err error) {
		offsets, err = group.ResetFromFile(ctx, cl, c.cmd, r.group, r.file, execute)
		return err
	})
	return offsets, err
}

// exportOffsets prints the format of --from-file.
func exportOffsets(c *call, rows [][]any) {
	for _, row := range rows {
		if !hasOneGroup(c) {
			c.printf("%s,", csvCell(row[0].(string)))
		}
		c.printf("%s,%d,%d\n", row[1:]...)
	}
	c.printf("\n")
}

// csvCell quotes the name of a group where needed. csv.Writer would not quote a space at the end, which --from-file then drops.
func csvCell(name string) string {
	if !strings.ContainsAny(name, `," `) {
		return name
	}
	return `"` + strings.ReplaceAll(name, `"`, `""`) + `"`
}
