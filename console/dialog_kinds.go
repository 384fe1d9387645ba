package console

import (
	"net/url"

	"github.com/gracchus-mq/gracchus/security/acl"
)

// dialogKind is one of the console's actions.
type dialogKind struct {
	name    string  // its name in the URL and in the log
	logName string  // its name in the log, if that differs
	section section // the entry of the menu to which it belongs
	need    need    // the right that it needs: an ACL operation, and the resource, such as the topic that the URL names
	// open reads what the URL names, and returns the dialog about it. Each step calls it.
	open func(r *request) (*dialog, error)
}

func (k dialogKind) path() string { return "/actions/" + k.name }

// check returns an error if the visitor lacks the right for the action. query has the parameters of the action's URL.
func (k dialogKind) check(r *request, query url.Values) error {
	on := k.need.resource(query)
	// Whatever the ACLs allow, a stranger may not change the cluster's users, ACLs, quotas or broker settings.
	if on == wholeCluster && r.isStranger() {
		return errStranger
	}
	if r.rights.lacks(r.Context(), k.need.operation, on) {
		return r.denied(k.need.String())
	}
	return nil
}

// offered returns the links that a page may show. It drops a link to an action if the console's actions are switched off,
// or if the visitor lacks the right for it.
func offered(r *request, links ...linkView) (kept []linkView) {
	for _, one := range links {
		if r.mayOpen(one.Address) {
			kept = append(kept, one)
		}
	}
	return kept
}

func (r *request) mayOpen(address string) bool {
	u, err := url.Parse(address)
	if err != nil {
		return false
	}
	kind, isAction := r.actions.kinds[u.Path]
	if !isAction {
		return true
	}
	return r.actions.enabled && kind.check(r, u.Query()) == nil
}

var dialogKinds = []dialogKind{
	{name: "edit-setting", section: configurationSection, need: needs(acl.AlterConfigs, theConfigured), open: editSetting},

	{name: "create-topic", section: topicsSection, need: needs(acl.Create, aNewTopic), open: createTopicDialog},
	{name: "write", logName: "write-message", section: topicsSection, need: needs(acl.Write, theTopic), open: writeMessage},
	{name: "add-partitions", section: topicsSection, need: needs(acl.Alter, theTopic), open: addPartitions},
	{name: "delete-records", section: topicsSection, need: needs(acl.Delete, theTopic), open: deleteRecords},
	{name: "delete-topic", section: topicsSection, need: needs(acl.Delete, theTopic), open: deleteTopic},

	{name: "delete-group", section: groupsSection, need: needs(acl.Delete, theGroup), open: deleteGroup},
	{name: "reset-offsets", section: groupsSection, need: needs(acl.Read, theGroup).and("on its topics"), open: resetOffsets},
	{name: "create-queue", section: queuesSection, need: newQueueNeed, open: createQueue},
	{name: "resend", logName: "resend-dead-letters", section: queuesSection, need: resendNeed, open: resendLetters},
	{name: "pause", logName: "pause-queue", section: queuesSection, need: needs(acl.AlterConfigs, theQueue), open: pauseQueue},
	{name: "resume", logName: "resume-queue", section: queuesSection, need: needs(acl.AlterConfigs, theQueue), open: resumeQueue},

	{name: "create-relay", section: relaysSection, need: newRelayNeed, open: createRelay},

	{name: "acknowledge-losses", section: problemsSection, need: needs(acl.Alter, theCluster), open: acknowledgeLosses},

	{name: "add-acls", section: securitySection, need: needs(acl.Alter, theCluster), open: addACLs},
	{name: "remove-acl", section: securitySection, need: needs(acl.Alter, theCluster), open: removeACL},
	{name: "remove-acls", section: securitySection, need: needs(acl.Alter, theCluster), open: removeACLs},
	{name: "add-user", section: securitySection, need: needs(acl.Alter, theCluster), open: addUser},
	{name: "change-password", section: securitySection, need: needs(acl.Alter, theCluster), open: changePassword},
	{name: "delete-user", section: securitySection, need: needs(acl.Alter, theCluster), open: deleteUser},

	{name: "add-quotas", section: securitySection, need: needs(acl.AlterConfigs, theCluster), open: addQuotas},
	{name: "edit-quotas", section: securitySection, need: needs(acl.AlterConfigs, theCluster), open: editQuotas},
	{name: "remove-quotas", section: securitySection, need: needs(acl.AlterConfigs, theCluster), open: removeQuotas},
}
