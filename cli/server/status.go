package server

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/broker/control"
	"github.com/gracchus-mq/gracchus/broker/web"
	"github.com/gracchus-mq/gracchus/cli/client"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// StatusCommand returns the command "status".
func StatusCommand() *cobra.Command {
	var flags cmdline.Settings
	var address, clientFile string
	var requireSafe, asJSON bool
	var wait time.Duration
	status := &cobra.Command{
		Use: "status [server.properties] [--safe-to-stop] [--wait DURATION] [--json] [--url URL] [--command-config FILE] " +
			"[--override name=value]...",
		DisableFlagsInUseLine: true,
		Short:                 "Say whether a broker works, serves clients and can stop safely",
		Long: `Says whether a broker works, whether it serves clients, and whether it can stop
without leaving partitions with too few in-sync replicas.

On the broker's machine, the broker's user and root need no password: the command asks
the broker through a socket in log.dirs. Others ask its HTTP port: that of --url or
of metrics.listener in server.properties, or http://127.0.0.1:9644. If that needs
authentication, --command-config names a file with the properties of a Kafka client
that uses PLAIN or SCRAM.

If several brokers share a machine, give the server.properties of the one that you mean.
The command then ignores a broker with other listeners and log.dirs on the default port.

Exit codes:

  0   the broker serves clients
  1   another program responds, or the broker wants authentication
  2   the arguments are wrong
  6   no broker responds
  10  the broker does not serve clients yet, or no longer
  11  with --safe-to-stop: the broker serves clients, but should not stop now
  12  the broker serves clients, but topics wait for a decision after a restore`,
		Example: `  gracchus status
  gracchus start & gracchus status --wait 30s && ./my-tests
  gracchus status --safe-to-stop --wait 10m && systemctl restart gracchus`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			serverFile := cmdline.FileArgument(args, 0)
			ways, err := waysToBroker(&flags, serverFile, address, cmp.Or(clientFile, os.Getenv(connect.FileVariable)))
			if err != nil {
				return exit.With(exit.Usage, err)
			}
			s, err := ways.await(cmd.Context(), requireSafe, wait)
			if err != nil {
				return err
			}
			if asJSON {
				if err := s.printJSON(cmd.OutOrStdout()); err != nil {
					return err
				}
			} else if _, err := io.WriteString(cmd.OutOrStdout(), s.text()); err != nil {
				return err
			}
			if code := s.exitCode(requireSafe); code != 0 {
				return &exit.Error{Code: code}
			}
			return nil
		},
	}
	flags.Add(status)
	status.Flags().BoolVar(&requireSafe, "safe-to-stop", false, "also fail if the broker should not stop now")
	status.Flags().DurationVar(&wait, "wait", 0, "try again for this `duration`, such as 30s, until the exit code is 0")
	status.Flags().BoolVar(&asJSON, "json", false, "print the broker's responses as JSON")
	status.Flags().StringVar(&address, "url", "", "the `URL` of the broker's HTTP port, such as http://127.0.0.1:9645")
	status.Flags().StringVar(&clientFile, "command-config", "",
		"a `file` with the properties of Kafka's clients, for TLS and authentication (default $"+connect.FileVariable+")")
	return status
}

// healthClients are several ways to reach the same broker. The first one that gets a response is used.
type healthClients []*healthClient

// waysToBroker returns the ways to reach one broker. If address is set, it is the only way. Otherwise the function loads the broker's
// settings from flags and serverFile, and returns the local socket, followed by the HTTP port unless that is off. clientFile has the
// properties for authentication and TLS, and may be "".
func waysToBroker(flags *cmdline.Settings, serverFile, address, clientFile string) (healthClients, error) {
	const noBootstrapServers = "" // only the settings for authentication and TLS are needed
	access, err := client.Load(noBootstrapServers, clientFile)
	if err != nil {
		return nil, err
	}
	var ways healthClients
	var wanted web.Identity
	if address == "" {
		settings, _, err := flags.Load(serverFile)
		if err != nil {
			return nil, err
		}
		localClient := http.Client{Timeout: healthTimeout, Transport: control.LocalTransport(settings)}
		// The transport always connects to the socket, so the host in the URL is only a placeholder.
		ways = append(ways, &healthClient{url: "http://broker", local: true, http: localClient})
		port := settings.Broker().Web
		if port.Off {
			return ways, nil
		}
		if (config.Listener{Host: port.Host}).Everywhere() {
			port.Host = "localhost"
		}
		address = port.Address()
		hasOwnSettings := serverFile != "" || len(flags.Overrides) > 0
		// AnyPort means that no address is configured, so another broker may have taken the default port. If the user has given
		// the settings of a particular broker, accept only responses from that broker.
		if port.AnyPort && hasOwnSettings {
			wanted = web.IdentityOf(settings.Broker())
		}
	}
	if !strings.Contains(address, "://") {
		address = "http://" + address
	}
	u, err := url.Parse(address)
	if err != nil || !slices.Contains([]string{"http", "https"}, u.Scheme) || u.Host == "" {
		return nil, fmt.Errorf("--url %q is not accepted; it takes a URL such as http://127.0.0.1:9644", address)
	}
	remote := &healthClient{url: u.Scheme + "://" + u.Host, wanted: wanted, encodingHint: access.EncodingHint("sasl.jaas.config")}
	remote.http = http.Client{
		Timeout:       healthTimeout,
		Transport:     access.HTTPTransport(u.Hostname()),
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }, // follows no redirects
	}
	return append(ways, remote), nil
}

// await repeats the health checks until the exit code is 0, or for the duration of --wait. requireSafe is the flag --safe-to-stop.
func (c healthClients) await(ctx context.Context, requireSafe bool, wait time.Duration) (health, error) {
	const pause = 200 * time.Millisecond
	deadline := time.Now().Add(wait)
	for {
		h, err := c.all(ctx, requireSafe)
		if err != nil || h.exitCode(requireSafe) == 0 || time.Now().Add(pause).After(deadline) {
			return h, err
		}
		if err := async.Sleep(ctx, pause); err != nil {
			return h, err
		}
	}
}

// all runs all health checks, through the first client that gets a response. If none does, it returns the result of the last
// client. requireSafe is the flag --safe-to-stop.
func (c healthClients) all(ctx context.Context, requireSafe bool) (h health, err error) {
	for _, way := range c {
		h, err = way.all(ctx, requireSafe)
		if err != nil || h.noResponse == nil {
			break
		}
	}
	return h, err
}
