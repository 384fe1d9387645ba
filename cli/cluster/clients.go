package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin/clients"
	"github.com/gracchus-mq/gracchus/admin/recordjson"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/report/clientstatus"
)

// ClientsCommand returns the command that lists the applications of a cluster.
func ClientsCommand() *cobra.Command {
	var q clients.Query
	cmd := cmdline.WithJSON(&cobra.Command{
		Use:   "clients",
		Short: "List the applications that use the cluster",
		Long: `Lists the applications that are connected, or were in the last ` + clients.Period + `, with the topics
that they have written and read in that time. An application is all connections with the
same user, address, client id, software and listener. IN is what it has sent, and OUT what
it has received. The marks are:

  old requests   it has sent versions that Kafka 4.0 has removed
  no TLS         its listener does not encrypt
  hidden topics  it also uses topics that you may not describe
  more topics    it uses more topics than the brokers keep
  broker         another broker of this cluster

The command needs the right Describe on the cluster. If a broker is down, is Kafka or has
no such report, the command names it, lists the clients of the others, and exits with 1.

` + exit.Help,
		Example: `  gracchus clients
  gracchus clients --topic orders
  gracchus clients --user billing
  gracchus clients --json | jq '.applications[] | select(.tls | not)'`,
		Args: cmdline.Exactly(0, ""),
	})
	c := connect.AddFlags(cmd)
	cmd.Flags().StringVar(&q.User, "user", "", "list only the applications of the user with this `name`")
	cmd.Flags().StringVar(&q.Topic, "topic", "", "list only the applications that write or read the topic with this `name`")
	cmd.Flags().BoolVar(&q.Brokers, "all", false, "also list the connections between brokers")
	cmdline.CompleteFlag(cmd, "topic", c.CompleteTopics(1))
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		var list *clients.List
		err := c.Do(cmd, func(ctx context.Context, cl connect.Cluster) (err error) {
			metadataFrom := cl.SeedBrokers()[0] // Read gets the list of brokers from this one, and then asks each of them
			list, err = clients.Read(ctx, cl.Client.Client, metadataFrom, q)
			return err
		})
		if err != nil {
			return err
		}
		// printClients fails if the list is incomplete. Inside c.Do, that error would be replaced by one about an unreachable broker.
		return printClients(cmd, list)
	}
	return cmd
}

func printClients(cmd *cobra.Command, list *clients.List) error {
	out := cmd.OutOrStdout()
	err := cmdline.PrintResult(cmd, showClients(list), func() error {
		width := output.NewTable(out).Width
		if width == 0 {
			return printClientRows(out, list)
		}
		return printClientsForPeople(out, list, width)
	})
	if err != nil {
		return err
	}
	for _, warning := range list.Warnings {
		output.Warn(cmd.ErrOrStderr(), warning)
	}
	for _, m := range list.Missing {
		output.Warn(cmd.ErrOrStderr(), m.Warning(text.OneLine(m.Err)))
	}
	if !list.Complete() {
		return exit.With(exit.Failed, errors.New("the list is incomplete"))
	}
	return nil
}

// printClientRows prints one line for each application, for scripts: without a header, with exact numbers and all topics.
func printClientRows(out io.Writer, list *clients.List) error {
	table := output.NewTable(out)
	for i := range list.Applications {
		a := &list.Applications[i]
		written := strings.Join(clients.TopicNames(a.Written), ",")
		read := strings.Join(clients.TopicNames(a.Read), ",")
		marks := strings.Join(markTexts(a), "; ")
		table.Add(a.User, a.Address, a.ClientID, a.SoftwareAndVersion(), a.Listener, a.Connections, a.BytesIn, a.BytesOut, a.ThrottledMS,
			timeBefore(list, a.IdleSeconds), written, read, marks)
	}
	return table.Print()
}

// printClientsForPeople prints a table for a terminal. The details that do not fit into a row go on a line below it.
func printClientsForPeople(out io.Writer, list *clients.List, width int) error {
	var rows strings.Builder
	table := output.NewTable(&rows, "USER", "CLIENT ID", "CONNS", "IN", "OUT", "THROTTLED", "LAST SEEN")
	table.Width = width
	table.Whole = []string{"IN", "OUT", "THROTTLED", "LAST SEEN"} // these columns never shrink
	for i := range list.Applications {
		a := &list.Applications[i]
		table.Add(a.User, a.ClientID, a.Connections,
			text.Bytes(a.BytesIn, text.ThreeDigits), text.Bytes(a.BytesOut, text.ThreeDigits), text.Duration(a.Throttled(), " "),
			text.Duration(a.Idle(), " ")+" ago")
	}
	if err := table.Print(); err != nil {
		return err
	}
	// The table went into a buffer, so that the details can now be inserted after each of its rows.
	var page strings.Builder
	row := -1 // the header
	for line := range strings.Lines(rows.String()) {
		page.WriteString(line)
		if row >= 0 {
			page.WriteString(clientDetails(&list.Applications[row]))
		}
		row++
	}
	fmt.Fprintf(&page, "%s in the last %s", text.Count(len(list.Applications), "application"), clients.Period)
	if list.BrokerConnections > 0 {
		fmt.Fprintf(&page, "; --all also shows %s between brokers", text.Count(list.BrokerConnections, "connection"))
	}
	return output.Write(out, page.String()+"\n")
}

// clientDetails returns the line below the row of an application.
func clientDetails(a *clients.Application) string {
	const mostTopics = 10
	parts := []string{fmt.Sprintf("%s from %s on %s", cmp.Or(a.SoftwareAndVersion(), "unknown software"), a.Address, a.Listener)}
	if len(a.Written) > 0 {
		parts = append(parts, "writes "+text.List(clients.TopicNames(a.Written), mostTopics))
	}
	if len(a.Read) > 0 {
		parts = append(parts, "reads "+text.List(clients.TopicNames(a.Read), mostTopics))
	}
	parts = append(parts, markTexts(a)...)
	return "    " + output.Printable(strings.Join(parts, "; ")) + "\n"
}

func markTexts(a *clients.Application) (texts []string) {
	for _, mark := range a.Marks() {
		texts = append(texts, mark.Text)
	}
	return texts
}

// timeBefore formats the time that is a number of seconds before the list was made.
func timeBefore(list *clients.List, seconds int64) string {
	return list.Time.Add(-time.Duration(seconds) * time.Second).Truncate(time.Second).UTC().Format(recordjson.TimeLayout)
}

// ShownClients is the --json of the command "clients".
type ShownClients struct {
	Complete       bool                 `json:"complete"` // false: connected applications may be missing
	MissingBrokers []shownMissingBroker `json:"missingBrokers"`
	Warnings       []string             `json:"warnings"`
	Applications   []ShownApplication   `json:"applications"`
}

type shownMissingBroker struct {
	Broker int32  `json:"broker"`
	Reason string `json:"reason"`
}

// ShownApplication is an application in [ShownClients].
type ShownApplication struct {
	User            string          `json:"user"`
	Address         string          `json:"address"`
	ClientID        string          `json:"clientId"`
	Software        *string         `json:"software"` // null: the client has not named it
	SoftwareVersion *string         `json:"softwareVersion"`
	Listener        string          `json:"listener"`
	TLS             bool            `json:"tls"`
	IsBroker        bool            `json:"isBroker"`
	Brokers         []int32         `json:"brokers"`
	Connections     int             `json:"connections"`
	BytesIn         int64           `json:"bytesIn"`
	BytesOut        int64           `json:"bytesOut"`
	ThrottledMS     int64           `json:"throttledMs"`
	LastSeen        string          `json:"lastSeen"`
	Writes          []shownTopicUse `json:"writes"`
	Reads           []shownTopicUse `json:"reads"`
	HiddenTopics    bool            `json:"hiddenTopics"`
	MoreTopics      bool            `json:"moreTopics"`
	OldRequests     []string        `json:"oldRequests"`
}

type shownTopicUse struct {
	Topic    string `json:"topic"`
	LastUsed string `json:"lastUsed"`
}

// showClients converts the list for --json. Empty slices are not nil, so that they appear as [] and not as null.
func showClients(list *clients.List) ShownClients {
	shown := ShownClients{
		Complete: list.Complete(), MissingBrokers: []shownMissingBroker{}, Warnings: append([]string{}, list.Warnings...),
		Applications: []ShownApplication{},
	}
	for _, m := range list.Missing {
		shown.MissingBrokers = append(shown.MissingBrokers, shownMissingBroker{m.Broker, text.OneLine(m.Err)})
	}
	for i := range list.Applications {
		a := &list.Applications[i]
		s := ShownApplication{
			User: a.User, Address: a.Address, ClientID: a.ClientID, Listener: a.Listener, TLS: a.TLS, IsBroker: a.Broker, Brokers: a.Brokers,
			Connections: a.Connections, BytesIn: a.BytesIn, BytesOut: a.BytesOut, ThrottledMS: a.ThrottledMS,
			LastSeen: timeBefore(list, a.IdleSeconds), Writes: showTopicUses(list, a.Written), Reads: showTopicUses(list, a.Read),
			HiddenTopics: a.HiddenTopics, MoreTopics: a.MoreTopics, OldRequests: append([]string{}, a.OldRequests...),
		}
		if a.Software != "" {
			s.Software = &a.Software
			s.SoftwareVersion = &a.Version
		}
		shown.Applications = append(shown.Applications, s)
	}
	return shown
}

func showTopicUses(list *clients.List, topics []clientstatus.Topic) []shownTopicUse {
	shown := []shownTopicUse{}
	for _, t := range topics {
		shown = append(shown, shownTopicUse{t.Name, timeBefore(list, t.IdleSeconds)})
	}
	return shown
}
