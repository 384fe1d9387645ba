// Package acl has the command "acl".
package acl

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// Command returns the commands for ACLs.
func Command() *cobra.Command {
	return connect.Parent(&cobra.Command{
		Use:     "acl",
		Aliases: []string{"acls"},
		Short:   "List, add and remove ACLs, which say who may do what",
		Long: `Lists, adds and removes ACLs, which say who may do what. The flags are those of
Kafka's kafka-acls.sh.

An ACL allows or denies principals an operation on a resource, from some hosts:
  principals   User:alice, or User:* for everybody
  hosts        an IP address, a network such as 10.0.0.0/8, or * for all
  operations   Read, Write, Create, Delete, Alter, Describe, ClusterAction,
               DescribeConfigs, AlterConfigs, IdempotentWrite, CreateTokens,
               DescribeTokens or All
  resources    --topic, --group, --transactional-id, --delegation-token, --cluster

` + exit.Help,
		Example: `  gracchus acl list --topic orders
  gracchus acl add --allow-principal User:alice --producer --topic orders
  gracchus acl add --allow-principal User:bob --consumer --topic orders --group billing
  gracchus acl remove --allow-principal User:bob --topic orders`,
	}, listCommand, addCommand, removeCommand)
}

func listCommand(c *connect.Flags) *cobra.Command {
	var resources resourceFlags
	var principals []string
	list := cmdline.WithJSON(&cobra.Command{
		Use:   "list",
		Short: "List ACLs",
		Long: `Lists the ACLs, or only those of some resources or principals.

With --resource-pattern-type match it lists all that apply to a name: also those for
prefixes of it, and for all names.`,
		Example: `  gracchus acl list
  gracchus acl list --topic orders --resource-pattern-type match
  gracchus acl list --principal User:alice --json`,
		Args: cmdline.Exactly(0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			filters, err := resources.listFilters(principals)
			if err != nil {
				return err
			}
			return c.Do(cmd, func(ctx context.Context, cl connect.Cluster) error {
				found, err := admin.FindACLs(ctx, cl, filters)
				if err != nil {
					return err
				}
				return cmdline.PrintResult(cmd, found, aclTable(cmd, found).Print)
			})
		},
	})
	const defaultPatternType = "any"
	resources.addTo(list, defaultPatternType)
	list.Flags().StringArrayVar(&principals, "principal", nil, "only ACLs for this `principal`, such as User:alice; may be repeated")
	return list
}

func aclTable(cmd *cobra.Command, acls []admin.ACL) *output.Table {
	table := output.NewTable(cmd.OutOrStdout(), "PRINCIPAL", "PERMISSION", "OPERATION", "RESOURCE", "NAME", "PATTERN", "HOST")
	for _, a := range acls {
		table.Add(a.Principal, a.Permission, a.Operation, a.ResourceType, a.ResourceName, a.PatternType, a.Host)
	}
	return table
}

func addCommand(c *connect.Flags) *cobra.Command {
	var rules ruleFlags
	add := cmdline.WithYes(&cobra.Command{
		Use:   "add",
		Short: "Add ACLs",
		Long: `Adds ACLs: one for each principal, host, operation and resource.

--producer stands for Write, Describe and Create on topics, and Write and Describe on
transactional ids. --consumer stands for Read and Describe on topics, and Read on
groups. Without an operation, ACLs are for All.

The command warns of ACLs without an effect. It asks before it locks out the brokers,
or takes your right to undo the change. Without a terminal, that may need --yes.`,
		Example: `  gracchus acl add --allow-principal User:alice --operation Read --operation Write --topic orders
  gracchus acl add --allow-principal User:alice --producer --topic orders- --resource-pattern-type prefixed
  gracchus acl add --deny-principal User:eve --deny-host 10.0.0.0/8 --topic '*'`,
		Args: cmdline.Exactly(0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			acls, err := rules.acls()
			if err != nil {
				return err
			}
			output.WarnAll(cmd.ErrOrStderr(), rules.warnings())
			return addACLs(cmd, c, acls)
		},
	})
	rules.addTo(add)
	return add
}

// addACLs creates the ACLs. It first checks for a "lock-out": the brokers would lose rights that they need, or the user the right to
// undo the change. Without a lock-out, one connection does all the work. Otherwise addACLs asks for confirmation and then connects
// again, so that the time until the user answers does not count against --timeout.
func addACLs(cmd *cobra.Command, c *connect.Flags, acls []admin.ACL) error {
	create := func(ctx context.Context, cl connect.Cluster) error {
		if err := admin.CreateACLs(ctx, cl, acls); err != nil {
			return err
		}
		return aclTable(cmd, acls).Print()
	}
	var review admin.ACLReview
	err := c.Do(cmd, func(ctx context.Context, cl connect.Cluster) error {
		var noRemovals []admin.ACL
		review = admin.ReviewACLs(ctx, cl.Client.Client, cl.BootstrapFirst(), acls, noRemovals)
		printWarnings(cmd, review)
		if review.Lockout != admin.NoLockout {
			return nil
		}
		return create(ctx, cl)
	})
	if err != nil {
		return err
	}
	if review.Lockout == admin.NoLockout {
		return nil
	}
	agreed, _ := cmd.Flags().GetBool("yes") // addCommand has added the flag
	if remedy := review.Remedy(); remedy != "" && !agreed {
		fmt.Fprintln(cmd.ErrOrStderr(), "To avoid the lock-out, run this first:", output.Printable(remedy))
	}
	if err := cmdline.ConfirmLockout(cmd, review.Lockout); err != nil {
		return err
	}
	return c.Do(cmd, create)
}

func printWarnings(cmd *cobra.Command, review admin.ACLReview) {
	for _, w := range review.Warnings {
		output.Warn(cmd.ErrOrStderr(), w)
	}
}

func removeCommand(c *connect.Flags) *cobra.Command {
	var rules ruleFlags
	remove := cmdline.WithYes(&cobra.Command{
		Use:     "remove",
		Aliases: []string{"delete"},
		Short:   "Remove ACLs",
		Long: `Removes ACLs. The flags are those of "gracchus acl add". Without a principal, host or
operation, the ACLs for all of them are removed. On a terminal it shows the ACLs and
asks first. Without a terminal, it may need --yes to lock out the brokers, or to take
your right to undo the change.`,
		Example: `  gracchus acl remove --allow-principal User:bob --operation Read --topic orders
  gracchus acl remove --topic orders --yes`,
		Args: cmdline.Exactly(0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			const anyHost = ""
			filters, err := rules.ruleFilters(kmsg.ACLOperationAny, anyHost) // the defaults where no flag names an operation or a host
			if err != nil {
				return err
			}
			output.WarnAll(cmd.ErrOrStderr(), rules.warnings())
			return removeACLs(cmd, c, filters)
		},
	})
	rules.addTo(remove)
	return remove
}

// removeACLs shows the ACLs that match, asks for confirmation, and deletes exactly those. Like addACLs, it connects again
// after the question.
func removeACLs(cmd *cobra.Command, c *connect.Flags, filters []admin.ACLFilter) error {
	var found []admin.ACL
	var review admin.ACLReview
	err := c.Do(cmd, func(ctx context.Context, cl connect.Cluster) (err error) {
		found, err = admin.FindACLs(ctx, cl, filters)
		if err != nil {
			return err
		}
		if len(found) == 0 {
			return exit.Errorf(exit.NotFound, "there are no such ACLs")
		}
		var noAdditions []admin.ACL
		review = admin.ReviewACLs(ctx, cl.Client.Client, cl.BootstrapFirst(), noAdditions, found)
		return nil
	})
	if err != nil {
		return err
	}
	if err := aclTable(cmd, found).Print(); err != nil {
		return err
	}
	printWarnings(cmd, review)
	if review.Lockout == admin.NoLockout {
		err = cmdline.Confirm(cmd, "Remove %s?", text.Count(len(found), "ACL"))
	} else {
		err = cmdline.ConfirmLockout(cmd, review.Lockout)
	}
	if err != nil {
		return err
	}
	return c.Do(cmd, func(ctx context.Context, cl connect.Cluster) error { return admin.DeleteACLs(ctx, cl, found) })
}
