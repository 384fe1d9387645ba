package cmdline

import (
	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin"
)

// ConfirmLockout asks before a change of ACLs locks out the brokers or the user. It returns nil if the change may go on.
//
// A lockout is reversible if some user can still undo it, and irreversible if nobody is known to be able to. On a terminal, both get
// the same question. Without a terminal, as in a script, Confirm goes on, but Agree fails unless --yes is given.
func ConfirmLockout(cmd *cobra.Command, lockout admin.Lockout) error {
	const question = "Change the ACLs despite the lock-out?"
	switch lockout {
	case admin.ReversibleLockout:
		return Confirm(cmd, question)
	case admin.IrreversibleLockout:
		return Agree(cmd, question)
	}
	return nil
}
