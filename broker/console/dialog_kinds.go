package console

import "github.com/gracchus-mq/gracchus/security/acl"

// dialogKind is an action with three steps: a form, a preview, and the change.
type dialogKind struct {
	name    string // in its path and in the log
	logged  string // in the log, if that differs from name
	section section
	need    need
	// admit refuses some visitors whatever the ACLs say. They get no button either. It is optional.
	admit func(r *request) error
	// open reads what the address names. Each step calls it.
	open func(r *request) (*dialog, error)
}

// dialogKinds has all actions of the console.
var dialogKinds = []dialogKind{
	{name: "edit-setting", section: configurationSection, need: needs(acl.AlterConfigs, theConfigured), open: editSetting},

	{name: "add-partitions", section: topicsSection, need: needs(acl.Alter, theTopic), open: addPartitions},
	{name: "delete-records", section: topicsSection, need: needs(acl.Delete, theTopic), open: deleteRecords},
	{name: "delete-topic", section: topicsSection, need: needs(acl.Delete, theTopic), open: deleteTopic},

	{name: "delete-group", section: groupsSection, need: needs(acl.Delete, theGroup), open: deleteGroup},

	{name: "add-acls", section: securitySection, need: needs(acl.Alter, theCluster), open: addACLs},
	{name: "remove-acl", section: securitySection, need: needs(acl.Alter, theCluster), open: removeACL},
	{name: "add-user", section: securitySection, need: needs(acl.Alter, theCluster), open: addUser},
	{name: "change-password", section: securitySection, need: needs(acl.Alter, theCluster), open: changePassword},
	{name: "delete-user", section: securitySection, need: needs(acl.Alter, theCluster), open: deleteUser},

	{name: "add-quotas", section: securitySection, need: needs(acl.AlterConfigs, theCluster), open: addQuotas},
	{name: "edit-quotas", section: securitySection, need: needs(acl.AlterConfigs, theCluster), open: editQuotas},
	{name: "remove-quotas", section: securitySection, need: needs(acl.AlterConfigs, theCluster), open: removeQuotas},
}
