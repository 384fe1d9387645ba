package records

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/internal/text/timetext"
	"github.com/gracchus-mq/gracchus/relay/header"
)

// timerFlags are --delay and --at of produce. Both add a header to each record, which says when it is due. Only a relay topic
// obeys that header.
type timerFlags struct {
	delay, at string

	flag   string           // "--delay" or "--at", whichever is given, or ""
	header kgo.RecordHeader // the header that the flag stands for
	waitMS int64            // the time from now until the records are due
}

func (f *timerFlags) add(flags *pflag.FlagSet) {
	flags.StringVar(&f.delay, "delay", "", "a relay topic passes the records on after this `span`, such as 10m or 7d")
	flags.StringVar(&f.at, "at", "", "a relay topic passes the records on at this `time`: "+timetext.PointHelp)
}

// parse checks the flags. headers are those of --header.
func (f *timerFlags) parse(flags *pflag.FlagSet, headers []kgo.RecordHeader, now time.Time) error {
	hasDelay := flags.Changed("delay")
	hasAt := flags.Changed("at")
	switch {
	case !hasDelay && !hasAt:
		return nil
	case hasDelay && hasAt, slices.ContainsFunc(headers, isTimeHeader):
		return exit.Usagef("give only one of --delay, --at, and the headers %s and %s", header.DelayMS, header.AtMS)
	case hasDelay:
		span, err := timetext.ParseSpan(f.delay)
		if err != nil {
			return exit.Usagef("--delay: %w", err)
		}
		f.flag = "--delay"
		f.waitMS = timetext.RoundUpMS(span)
		f.header = kgo.RecordHeader{Key: header.DelayMS, Value: strconv.AppendInt(nil, f.waitMS, 10)}
		return nil
	}
	at, err := timetext.Parse(f.at)
	if errors.Is(err, timetext.ErrNoTime) {
		return exit.Usagef("--at %q is not accepted; write %s, or give a span with --delay", f.at, timetext.PointHelp)
	} else if err != nil {
		return exit.Usagef("--at: %w", err)
	}
	ms := at.Add(time.Millisecond - 1).UnixMilli() // rounded up
	if ms < timetext.LeastMS {                     // before 1973, which is surely a mistake
		return exit.Usagef("--at %s is in %d; check the year", f.at, at.UTC().Year())
	}
	f.flag = "--at"
	f.waitMS = ms - now.UnixMilli()
	f.header = kgo.RecordHeader{Key: header.AtMS, Value: strconv.AppendInt(nil, ms, 10)}
	return nil
}

func isTimeHeader(h kgo.RecordHeader) bool { return h.Key == header.DelayMS || h.Key == header.AtMS }

// apply gives a record the header of the flag. That replaces a time header from the input.
func (f *timerFlags) apply(r *kgo.Record) {
	if f.flag != "" {
		r.Headers = append(slices.DeleteFunc(r.Headers, isTimeHeader), f.header)
	}
}

// checkTopic returns an error unless the topic would hold the records back. Other topics ignore the header.
func (f *timerFlags) checkTopic(ctx context.Context, cl connect.Cluster, topic string, warnings io.Writer) error {
	if f.flag == "" {
		return nil
	}
	found, err := admin.FindRelay(ctx, cl.Client.Client, topic)
	switch {
	case errors.Is(err, admin.ErrNotRelay):
		return fmt.Errorf("topic %s is not a relay topic, so consumers would get the records at once; "+
			"produce to a relay topic with a route to it: gracchus relay create %s.in --route '%s=#'", topic, topic, topic)
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return fmt.Errorf("%w; %s needs a relay topic: see gracchus relay create --help", err, f.flag)
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		// The user is not allowed to read the topic's settings. The message suggests --header, which needs no such check.
		return fmt.Errorf("%w; %s must check that it is a relay topic, and --header %s=%s does not", err, f.flag, f.header.Key, f.header.Value)
	case err != nil:
		return err
	}
	settings, _ := relayconfig.Parse(found.Config)         // nil if they are invalid; the limit is then not checked here
	if settings != nil && f.waitMS > settings.MaxDelayMS { // the broker checks this too
		return fmt.Errorf("topic %s allows a delay of at most %s (%s), not %s",
			topic, cmdline.FormatMS(settings.MaxDelayMS), relayconfig.MaxDelayMS, cmdline.FormatMS(f.waitMS))
	}
	if f.waitMS < 0 {
		fmt.Fprintf(warnings, "warning: --at %s was %s ago, so the records are due at once; a time without a zone is in UTC\n",
			output.Printable(f.at), cmdline.FormatMS(-f.waitMS))
	}
	return nil
}
