package kafkatools

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// "gracchus acl" has these options of kafka-acls under the same names.
var (
	aclResources = []string{"topic", "group", "transactional-id", "delegation-token", "cluster"}
	aclRules     = []string{"allow-principal", "deny-principal", "allow-host", "deny-host", "operation", "producer", "consumer", "idempotent"}
)

var aclsTool = tool{
	valueOptions: connectionOptions + "topic group transactional-id delegation-token resource-pattern-type " +
		"allow-principal deny-principal allow-host deny-host operation principal",
	switches: "add remove list cluster producer consumer idempotent force yes",
	run:      runACLs,
}

func runACLs(c *call) error {
	action, err := c.oneOf("add", "remove", "list")
	if err != nil {
		return err
	}
	c.rename("force", "yes") // the questions of "gracchus acl" name --yes, so both work
	if err := errors.Join(c.exclude("list", aclRules...), c.exclude("principal", "add", "remove")); err != nil {
		return err
	}
	switch action {
	case "add":
		err = addACLs(c)
	case "remove":
		err = removeACLs(c)
	case "list":
		err = listACLs(c)
	}
	if err != nil {
		c.printf("Error while executing ACL command: %s\n", text.OneLine(err))
	}
	return err
}

func aclFlags(c *call) []string {
	return slices.Concat(c.pass(aclResources...), c.pass(aclRules...), c.pass("resource-pattern-type", "yes"))
}

func resourceText(a admin.ACL) string {
	return fmt.Sprintf("ResourcePattern(resourceType=%s, name=%s, patternType=%s)", a.ResourceType, a.ResourceName, a.PatternType)
}

func entryText(a admin.ACL) string {
	return fmt.Sprintf("(principal=%s, host=%s, operation=%s, permissionType=%s)", a.Principal, a.Host, a.Operation, a.Permission)
}

// printACLs prints the ACLs of each resource below a heading. The format heading has a place for the resource.
func printACLs(c *call, heading string, acls []admin.ACL) {
	entries := map[string][]string{}
	for _, a := range acls {
		entries[resourceText(a)] = append(entries[resourceText(a)], entryText(a))
	}
	for _, resource := range slices.Sorted(maps.Keys(entries)) {
		c.printf(heading, resource)
		for _, entry := range slices.Sorted(slices.Values(entries[resource])) {
			c.printf("\t%s\n", entry)
		}
		c.printf("\n")
	}
}

func listACLs(c *call) error {
	flags := c.pass(aclResources...)
	if len(flags) > 0 { // without a resource, Kafka lists all patterns
		flags = append(flags, "--resource-pattern-type="+cmp.Or(c.get("resource-pattern-type"), "literal"))
	}
	var acls []admin.ACL
	if err := c.captureJSON(&acls, "acl", "list", append(flags, c.pass("principal")...)...); err != nil {
		return err
	}
	const heading = "Current ACLs for resource `%s`:\n"
	if !c.has("principal") {
		printACLs(c, heading, acls)
	}
	for _, principal := range c.values["principal"] {
		c.printf("ACLs for principal `%s`\n", principal)
		printACLs(c, heading, lists.Filter(acls, func(a admin.ACL) bool { return a.Principal == principal }))
	}
	return nil
}

func addACLs(c *call) error {
	var before []admin.ACL
	if err := c.captureJSON(&before, "acl", "list", "--resource-pattern-type=any"); err != nil {
		return err
	}
	table, err := c.capture("acl", "add", aclFlags(c)...)
	if err != nil {
		return err
	}
	existed := map[string]bool{}
	for _, a := range before {
		existed[output.Printable(resourceText(a)+entryText(a))] = true // the lines of the table below are escaped in the same way
	}
	var added []admin.ACL
	for line := range strings.Lines(string(table)) {
		cells := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		a := admin.ACL{
			Principal: cells[0], Permission: cells[1], Operation: cells[2],
			ResourceType: cells[3], ResourceName: cells[4], PatternType: cells[5], Host: cells[6],
		}
		if existed[resourceText(a)+entryText(a)] {
			c.printf("Acl (pattern=%s, entry=%s) already exists.\n", resourceText(a), entryText(a))
		} else {
			added = append(added, a)
		}
	}
	printACLs(c, "Adding ACLs for resource `%s`: \n ", added)
	return nil
}

func removeACLs(c *call) error {
	if !c.has("yes") && !output.IsTerminal(c.cmd.InOrStdin()) {
		return errors.New("without a terminal, --remove needs --force")
	}
	args := slices.Concat([]string{"acl", "remove"}, c.connection(), aclFlags(c))
	// Without a host or an operation, "gracchus acl remove" takes all. Kafka takes only the host * and the operation All.
	principals := c.given("allow-principal", "deny-principal")
	for _, option := range principals {
		if hosts := strings.Replace(option, "principal", "host", 1); !c.has(hosts) {
			args = append(args, "--"+hosts+"=*")
		}
	}
	if len(principals) > 0 && len(c.given("operation", "producer", "consumer", "idempotent")) == 0 {
		args = append(args, "--operation=All")
	}
	if _, err := c.awaitBroker(); err != nil {
		return err
	}
	// The command shows the ACLs before its question. Kafka's standard output stays empty.
	err := c.execute(c.cmd.Context(), c.newRoot(), c.cmd.ErrOrStderr(), args)
	if withCode, ok := errors.AsType[*exit.Error](err); ok && withCode.Code == exit.NotFound {
		c.warn(withCode.Error())
		return nil
	}
	return err
}
