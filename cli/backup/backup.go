// Package backup has the commands "backup" and "restore". A backup is older than the logs on the brokers' disks. So after a restore,
// a topic whose logs may not fit the restored state waits for the operator's decision, and loses no record meanwhile. Package review
// defines the words of that wait, such as "stray log".
package backup

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/broker/backup"
	"github.com/gracchus-mq/gracchus/broker/offline"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/sys/progress"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// Command returns the command "backup".
func Command() *cobra.Command {
	var flags cmdline.Settings
	cmd := &cobra.Command{
		Use:                   "backup FILE [server.properties] [--override name=value]...",
		DisableFlagsInUseLine: true,
		Short:                 "Save the state of a cluster from ZooKeeper to a file",
		Long: `Saves what the cluster has in ZooKeeper to a file: topics, configurations,
ACLs, users, quotas and delegation tokens. The records stay where they are, in
the log directories of the brokers.

Give the same server.properties and the same --override as to "gracchus start".
Brokers may run meanwhile, and the file then has the state of this moment.

The file has secrets, such as the hashed passwords of users. Only you can read
it. An earlier backup of this name is replaced when the new one is complete.
- as the name means standard output.`,
		Example: `  gracchus backup cluster.backup
  gracchus backup /backups/kafka-$(date +%F).backup /etc/gracchus/server.properties`,
		Args: cobra.RangeArgs(1, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			settings, _, err := flags.Load(cmdline.FileArgument(args, 1))
			if err != nil {
				return exit.With(exit.Usage, err)
			}
			// Each report of progress restarts this timeout, so it does not limit the duration of a large backup.
			ctx, cancel := progress.WithTimeout(cmd.Context(), cmdline.ZooKeeperLimit)
			defer cancel()
			var info offline.BackupInfo
			write := func(out io.Writer) (err error) {
				ctx, erase := output.ShowProgress(ctx, cmd.ErrOrStderr())
				defer erase()
				info, err = offline.Backup(ctx, settings, out, cmdline.ErrorLog())
				return err
			}
			if args[0] == "-" {
				err = write(cmd.OutOrStdout())
			} else {
				err = replaceBackup(vfs.OS(), args[0], write)
			}
			if err != nil {
				return err
			}
			fmt.Fprintf(cmd.ErrOrStderr(), "saved %s of cluster %s from %s\n",
				text.Count(info.Topics, "topic"), output.Printable(info.Cluster), info.Place)
			if settings.Broker().Authorizer.ZooKeeper != nil {
				fmt.Fprintln(cmd.ErrOrStderr(), "warning: the ACLs are in another ZooKeeper (authorizer.zookeeper.url), and not in the file")
			}
			if args[0] != "-" {
				fmt.Fprintln(cmd.ErrOrStderr(), "The file has secrets. Only its owner can read it: keep it so.")
			}
			return nil
		},
	}
	flags.Add(cmd)
	return cmd
}

// checkReplaceable returns an error if name exists and is neither a backup nor an empty file. A user who forgets the
// name of the backup would otherwise overwrite server.properties, which is the next argument.
func checkReplaceable(name string) error {
	info, err := os.Stat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return exit.Errorf(exit.Usage, "%s is no file", name)
	}
	begin, err := beginOf(name)
	isOtherFile := len(begin) > 0 && !backup.IsBackup(begin)
	if err != nil || isOtherFile { // a file that cannot be read may be anything, so it is not replaced either
		return exit.With(exit.Usage, errors.Join(fmt.Errorf("%s exists and is no backup; give the backup another name", name), err))
	}
	return nil
}

// replaceBackup writes a file that only its owner can read. An earlier backup of this name stays until the new one is complete.
func replaceBackup(fsys vfs.FS, name string, write func(io.Writer) error) (err error) {
	if err := checkReplaceable(name); err != nil {
		return err
	}
	file, err := os.CreateTemp(filepath.Dir(name), "."+filepath.Base(name)+"-*") // with mode 0600
	if err != nil {
		return fmt.Errorf("write the backup: %w", err)
	}
	renamed := false
	defer func() {
		if err != nil && !renamed {
			err = errors.Join(err, file.Close(), os.Remove(file.Name()))
		}
	}()
	if err := write(file); err != nil {
		return err
	}
	if err := file.Sync(); err != nil {
		return fmt.Errorf("write the backup: %w", err)
	}
	if err := fsys.Rename(file.Name(), name); err != nil {
		return fmt.Errorf("write the backup: %w", err)
	}
	renamed = true
	closeErr := file.Close()
	syncErr := fsys.SyncDir(filepath.Dir(name)) // makes the rename survive a power failure
	if err := errors.Join(closeErr, syncErr); err != nil {
		return fmt.Errorf("write the backup: %w", err)
	}
	return nil
}

// beginOf returns the first bytes of a file: enough for backup.IsBackup to find the mark of a backup.
func beginOf(name string) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, 100))
}
