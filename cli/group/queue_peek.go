package group

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/admin/peek"
	"github.com/gracchus-mq/gracchus/admin/queues"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
)

// In a queue that is ordered by key, an unfinished job "holds up" the later jobs with the same key.

// maxPeeked is the largest --max-messages. It bounds the memory of "group peek".
const maxPeeked = 100_000

type peekFlags struct {
	query    peek.Query
	states   []string
	key      string
	keysOnly bool // --blocking-keys
}

func queuePeekCommand(c *connect.Flags) *cobra.Command {
	var f peekFlags
	command := cmdline.WithJSON(&cobra.Command{
		Use:   "peek QUEUE",
		Short: "List the jobs of a queue without delivering them",
		Long: `Lists the jobs that a queue has not finished, by topic, partition and offset. It uses up
no delivery. A job has one of these states:

  ready            a worker can get it
  unacknowledged   a worker holds it; DUE is the end of its lock, unless that is a session lock
  waiting          it has failed; DUE is the time of its next delivery
  waiting-for-key  an earlier job with its key is not done
  dead             its dead letter is not written yet

TRIES counts the deliveries. HOLDER has the client id, the host and the start of the member id.

--blocking-keys lists the keys that hold up the most jobs in a queue with --order key. HOLDS
counts these jobs. It lists at most ten keys.

KEY is - if the job has no key, and ? if the key cannot be read. --key reads the records of all
jobs until it has found enough, or until --timeout.

If a leader does not respond, or cannot list jobs, the command lists the other
partitions, and the exit code is 1.`,
		Example: `  gracchus group peek workers
  gracchus group peek workers --state waiting,unacknowledged
  gracchus group peek workers --key account-17 --json
  gracchus group peek workers --blocking-keys`,
		Args:              cmdline.Exactly(1, "the name of a queue"),
		ValidArgsFunction: c.CompleteQueues(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := f.check(cmd); err != nil {
				return err
			}
			return c.Do(cmd, func(ctx context.Context, cl connect.Cluster) error { return f.run(ctx, cl, cmd, args[0]) })
		},
	})
	flags := command.Flags()
	flags.StringVar(&f.query.Topic, "topic", "", "list only the jobs of this `topic`")
	flags.Int32Var(&f.query.Partition, "partition", 0, "list only the jobs of partition `N`")
	flags.StringSliceVar(&f.states, "state", nil, "list only the jobs in these `states`")
	flags.StringVar(&f.key, "key", "", "list only the jobs with this `key`")
	flags.Int64Var(&f.query.From, "from-offset", 0, "begin at this `offset` in each partition")
	flags.IntVarP(&f.query.Limit, "max-messages", "c", 100, "end after `N` jobs")
	flags.BoolVar(&f.keysOnly, "blocking-keys", false, "list the keys that hold up the most, each with its first job")
	var states []string
	for _, s := range sharestatus.JobStates {
		states = append(states, string(s))
	}
	cmdline.CompleteFlag(command, "topic", c.CompleteTopics(0))
	cmdline.CompleteFlag(command, "state", cmdline.Values(states...))
	return command
}

// check validates the flags, and completes f.query from them.
func (f *peekFlags) check(cmd *cobra.Command) error {
	given := cmd.Flags().Changed
	q := &f.query
	switch {
	case q.Partition < 0 || q.From < 0:
		return exit.Usagef("--partition and --from-offset take a number from 0")
	case q.Limit < 1 || q.Limit > maxPeeked:
		return exit.Usagef("--max-messages %d is not accepted; it takes a number from 1 to %d", q.Limit, maxPeeked)
	case f.keysOnly && slices.ContainsFunc([]string{"state", "key", "from-offset", "max-messages"}, given):
		return exit.Usagef("--blocking-keys can be combined only with --topic and --partition")
	}
	for _, s := range f.states {
		if !slices.Contains(sharestatus.JobStates, sharestatus.JobState(s)) {
			return exit.Usagef("--state %q is not accepted; it takes ready, unacknowledged, waiting, waiting-for-key or dead", s)
		}
		f.query.States = append(f.query.States, sharestatus.JobState(s))
	}
	if !given("partition") {
		f.query.Partition = -1 // all partitions
	}
	if given("key") {
		f.query.Key = append([]byte{}, f.key...) // not nil even for --key "", because nil means all keys
	}
	if f.keysOnly {
		f.query.Limit = 0 // list no jobs; the blocking keys come with every result
	}
	return nil
}

func (f *peekFlags) run(ctx context.Context, cl connect.Cluster, cmd *cobra.Command, name string) error {
	g, err := queues.State(ctx, cl.Client.Client, name)
	if err != nil {
		return err
	}
	q, err := readQueue(ctx, cl, g)
	if err != nil {
		return err
	}
	isFiltered := f.query.Topic != "" || f.query.Partition >= 0
	if isFiltered && !slices.ContainsFunc(q.Partitions, f.query.Covers) {
		return exit.Errorf(exit.NotFound, "queue %s reads no such topic or partition; gracchus group describe %s lists them",
			name, text.ShellWord(name))
	}
	found := peek.List(ctx, cl.Client.Client, g, &q, f.query)
	peeked := Peeked{Group: name, Jobs: peekedJobs(found.Jobs), More: found.More && !f.keysOnly, BlockingKeys: peekedJobs(found.Keys)}
	err = cmdline.PrintResult(cmd, peeked, func() error {
		table := output.NewTable(cmd.OutOrStdout())
		jobs := found.Jobs
		if f.keysOnly {
			jobs = found.Keys // the first job of each blocking key
		}
		return printJobs(table, jobs, f.keysOnly, time.Now())
	})
	f.printNotes(cmd.ErrOrStderr(), &found, q.Paused())
	// Report the first few partitions whose jobs could not all be listed, and count the others.
	const mostErrors = 3
	for _, fact := range found.UnknownFacts[:min(len(found.UnknownFacts), mostErrors)] {
		err = errors.Join(err, explain.For(fact.Err, "", "%s in queue %s", fact.What, name))
	}
	if n := len(found.UnknownFacts) - mostErrors; n > 0 {
		err = errors.Join(err, fmt.Errorf("the list also lacks %s", text.Count(n, "other partition")))
	}
	return err
}

// printNotes says what the list does not show.
func (f *peekFlags) printNotes(out io.Writer, found *peek.Result, paused bool) {
	for _, topic := range found.Keyless {
		output.Warn(out, "you may not read topic "+topic+", so its jobs have no keys here, and ready ones may be transaction markers")
	}
	if found.Provisional {
		output.Warn(out, "no worker has fetched from some partitions yet; share.auto.offset.reset will choose their first jobs")
	}
	if paused {
		output.Warn(out, "the queue is paused")
	}
	switch {
	case len(found.UnknownFacts) > 0:
		// The list is incomplete, and run reports why.
	case f.keysOnly && len(found.Keys) == 0:
		fmt.Fprintln(out, "No key holds up a job.")
	case f.keysOnly:
		return // the table has shown the keys, and the notes below are about jobs
	case found.More:
		fmt.Fprintln(out, "More jobs follow. Raise --max-messages, or choose with --partition, --from-offset or --state.")
	case len(found.Jobs) == 0:
		fmt.Fprintln(out, "The queue has no such jobs.")
	}
	if len(found.Keys) > 0 && !f.keysOnly {
		worst := &found.Keys[0]
		fmt.Fprintf(out, "The key %s holds up %s. --blocking-keys lists the worst keys.\n",
			output.Printable(keyText(worst)), text.Count(worst.Behind, "job"))
	}
}

// printJobs adds the jobs to the table, and prints it. The titles are short to fit 80 columns. If blocking is true, the table
// also has the column HOLDS.
func printJobs(table *output.Table, jobs []peek.Job, blocking bool, now time.Time) error {
	table.Header = []string{"TOPIC", "PART", "OFFSET", "STATE", "KEY", "TRIES", "HOLDER", "DUE"}
	table.Whole = []string{"STATE", "DUE"} // these columns are never shortened
	if blocking {
		table.Header = append(table.Header, "HOLDS")
	}
	for i := range jobs {
		j := &jobs[i]
		var due string
		at := time.UnixMilli(j.DueMS)
		switch {
		case j.DueMS == 0: // nothing is due
		case table.Width > 0: // the output is a terminal; scripts get the exact time instead
			due = dueIn(at.Sub(now))
		default:
			due = at.UTC().Format(time.RFC3339)
		}
		row := []any{j.Topic, j.Partition, j.Offset, string(j.State), keyText(j), int(j.Deliveries), j.Holder.String(), due, j.Behind}
		table.Add(row[:len(table.Header)]...) // drops j.Behind unless there is a column HOLDS
	}
	return table.Print()
}

// dueIn returns the time that is left, rounded to one unit.
func dueIn(left time.Duration) string {
	switch {
	case left < time.Second:
		return "now"
	case left < 99*time.Second:
		return fmt.Sprintf("in %.0fs", left.Seconds())
	case left < 99*time.Minute:
		return fmt.Sprintf("in %.0fm", left.Minutes())
	case left < 48*time.Hour:
		return fmt.Sprintf("in %.0fh", left.Hours())
	}
	return fmt.Sprintf("in %.0fd", left.Hours()/24)
}

// keyText formats the key of a job for display. It quotes a key that is empty, that looks like the marks "-" and "?", or that
// begins with a quote. The caller must make the result printable.
func keyText(j *peek.Job) string {
	key := string(j.Key)
	switch {
	case j.KeySize == peek.UnknownKey:
		return "?"
	case j.KeySize > len(j.Key): // j.Key is only the start of a long key
		return fmt.Sprintf("%s… (%d bytes)", key, j.KeySize)
	case j.KeySize == 0, key == "-", key == "?", strings.HasPrefix(key, `"`):
		return strconv.Quote(key)
	}
	return key // is empty for a job without a key, which the table prints as "-"
}

// Peeked is the output of "group peek --json".
type Peeked struct {
	Group        string      `json:"group"`
	Jobs         []peekedJob `json:"jobs"`
	More         bool        `json:"more"`
	BlockingKeys []peekedJob `json:"blockingKeys"` // the first job of each key that holds up others
}

type peekedJob struct {
	Topic      string               `json:"topic"`
	Partition  int32                `json:"partition"`
	Offset     int64                `json:"offset"`
	State      sharestatus.JobState `json:"state"`
	Key        *string              `json:"key"`                 // null unless the key is text
	KeyBase64  []byte               `json:"keyBase64,omitempty"` // any other key
	KeySize    *int                 `json:"keySize"`             // −1: no key; null: unknown
	Deliveries int16                `json:"deliveries"`
	Holder     *peekedHolder        `json:"holder,omitempty"`
	SinceMS    int64                `json:"sinceMs,omitempty"`
	DueMS      int64                `json:"dueMs,omitempty"`
	HoldsUp    int64                `json:"holdsUp,omitempty"`
}

type peekedHolder struct {
	ID     string `json:"id"`
	Client string `json:"client"`
	Host   string `json:"host"`
}

func peekedJobs(jobs []peek.Job) []peekedJob {
	all := make([]peekedJob, len(jobs))
	for i, j := range jobs {
		p := &all[i]
		*p = peekedJob{
			Topic:      j.Topic,
			Partition:  j.Partition,
			Offset:     j.Offset,
			State:      j.State,
			Deliveries: j.Deliveries,
			SinceMS:    j.SinceMS,
			DueMS:      j.DueMS,
			HoldsUp:    j.Behind,
		}
		if j.KeySize != peek.UnknownKey {
			p.KeySize = new(j.KeySize)
		}
		if j.KeySize >= 0 && utf8.Valid(j.Key) {
			p.Key = new(string(j.Key))
		} else {
			p.KeyBase64 = j.Key
		}
		if h := j.Holder; h.ID != "" {
			p.Holder = &peekedHolder{ID: h.ID, Client: h.Client, Host: h.Host}
		}
	}
	return all
}
