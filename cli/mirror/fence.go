package mirror

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin/mirrors"
	"github.com/gracchus-mq/gracchus/cli/client"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// fenceFlag is the flag --fence, with the connection to the source that its file describes. A fence makes the source's topics refuse
// producers, so that no record is left behind. Without the flag, the methods do nothing.
type fenceFlag struct {
	file   string
	cfg    *client.Config
	source *client.Client
}

func (f *fenceFlag) load(cmd *cobra.Command) (err error) {
	if !cmd.Flags().Changed("fence") {
		return nil
	}
	if f.file == "" {
		return exit.Usagef("--fence needs a file with the properties of a client of the source")
	}
	if f.cfg, err = client.Load("", f.file); err != nil {
		return exit.Usagef("--fence: %w", err)
	}
	f.cfg.SetOrigin(f.file) // errors then name the file, and not the command's flags
	return nil
}

// prepare connects to the source, and sets s.Fence. If the file names no broker, it uses the mirror's bootstrap servers.
func (f *fenceFlag) prepare(ctx context.Context, cmd *cobra.Command, s *mirrors.Switch, m *mirrors.Mirror) (err error) {
	if f.cfg == nil {
		return nil
	}
	// Settings.Servers is what the file says. f.cfg.Servers is where the client connects, and has a default.
	if len(f.cfg.Settings.Servers) == 0 {
		probe, _, err := mirrors.Probe(ctx, s.Client, s.Mirror) // asks this cluster's brokers how they reach the source
		if err != nil {
			return err
		}
		f.cfg.Servers = probe.Servers
		if len(probe.Servers) == 0 {
			return exit.Usagef("%s names no broker: add the source's bootstrap.servers", f.file)
		}
	}
	connecting, cancel := context.WithTimeout(ctx, s.Patience)
	defer cancel()
	f.source, err = f.cfg.Connect(connecting, clientOptions(s.Patience)...)
	if err != nil {
		return fmt.Errorf("--fence %s: %w", f.file, err)
	}
	var warnings []string
	s.Fence, warnings, err = mirrors.NewFence(ctx, f.source.Client, m)
	if err != nil {
		return fmt.Errorf("--fence %s: %w", f.file, err)
	}
	warn(cmd, append(f.cfg.Warnings(), warnings...)...)
	return nil
}

func (f *fenceFlag) close() {
	if f.source != nil {
		f.source.Close()
	}
}

// awaitComplete waits until this cluster has all records of the source. If that fails or is interrupted, it removes the fence,
// so that producers can write to the source again.
//
// Of the parameters, "quiet" is how long the source must stay without a new record, "timeout" limits the whole wait, and "before"
// is the mirror's state at the start of the command.
func awaitComplete(
	ctx context.Context, cmd *cobra.Command, s *mirrors.Switch, before *mirrors.Mirror, quiet, timeout time.Duration,
) (*mirrors.Mirror, error) {
	if s.Fence == nil {
		return s.AwaitComplete(ctx, quiet, timeout)
	}
	// s.AwaitComplete sets the fence once the lag is small. That closes the source's topics to producers, and calls OnSet.
	s.Fence.OnSet = func(topics []string) {
		say(cmd, "fenced %s at the source: %s", text.Count(len(topics), "topic"), text.List(topics, maxListedNames))
	}
	signals := []os.Signal{syscall.SIGINT, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // under nohup, SIGHUP must stay ignored
		signals = append(signals, syscall.SIGHUP)
	}
	waiting, stop := signal.NotifyContext(ctx, signals...)
	defer stop() // keep catching signals until the fence is removed, because a signal often comes twice
	m, err := s.AwaitComplete(waiting, quiet, timeout)
	if waiting.Err() != nil {
		err = errors.New("it was interrupted")
	}
	if err == nil {
		return m, nil
	}
	// kept has the topics whose fence stays, because this command did not set it, or could not remove it.
	removed, kept, removeErr := s.Unfence(context.WithoutCancel(ctx))
	if len(removed) > 0 {
		say(cmd, "removed the fence of %s", text.List(removed, maxListedNames))
	}
	// A fence can be an ACL that denies writes, and a mirror would copy that ACL to this cluster. A switch therefore stops the copying
	// of ACLs before it fences. Tell the user how to start the copying again.
	if copier := before.ACLs.Mirror; copier != "" {
		warn(cmd, "mirror "+copier+" may have stopped copying ACLs; when the source has no fence, run gracchus mirror follow "+copier)
	}
	if removeErr != nil {
		warn(cmd, "cannot check or remove the fence: "+removeErr.Error())
	}
	if len(kept) > 0 {
		removalCommand := s.Fence.Removal()
		warn(cmd, fmt.Sprintf("these topics may still refuse producers at the source: %s; to open one, run there: %s",
			text.List(kept, maxListedNames), removalCommand))
	}
	return nil, err
}
