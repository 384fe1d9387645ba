package api

import (
	"encoding/json"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol/fault"
	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/protocol/report/accessstatus"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
	"github.com/gracchus-mq/gracchus/protocol/report/relaystatus"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
	"github.com/gracchus-mq/gracchus/protocol/report/tierstatus"
)

// This file lists all reports, and adds them to the settings of a describedResource. The files report_*.go compute them.

// reportAccess is the decision of a report's own authorization.
type reportAccess int

const (
	// useUsualCheck leaves the decision to the usual check: a sender with DESCRIBE_CONFIGS on the resource gets its settings,
	// and the report with them.
	useUsualCheck reportAccess = iota
	// grantOnlyReport gives the sender this report and no settings. It needs no DESCRIBE_CONFIGS.
	grantOnlyReport
)

// configReport says how this broker serves one report.
type configReport struct {
	resource kmsg.ConfigResourceType
	name     string // if it ends with a dot, it is a prefix, and matches every name that begins with it
	doc      string
	// repeat is true if a resource gets the report again when the request names it twice. Only cheap reports allow that.
	repeat bool
	// changesState marks a command, and a report whose query can make it one. Only TestReportsAreListed reads it.
	changesState bool
	// rights is the report's own authorization. It runs before value, and may also reserve memory for the report. If it returns an
	// error, the resource gets that error, and the reportAccess is ignored. nil means useUsualCheck.
	rights func(*describedResource) (reportAccess, error)
	// value returns nil if there is no such report. A string is sent as it is, and any other value as JSON.
	value func(*describedResource) any
}

const (
	aboutBroker = kmsg.ConfigResourceTypeBroker
	aboutTopic  = kmsg.ConfigResourceTypeTopic
	aboutGroup  = kmsg.ConfigResourceTypeGroupConfig

	clientsReportPrefix = report.QueryPrefix + string(report.Clients) + "."
)

// configReports has all reports, in the order of the response.
var configReports = []configReport{
	{resource: aboutBroker, name: clientsReportPrefix, rights: prepareClientsReport, value: clientsReport},
	{resource: aboutBroker, name: report.QueryPrefix, rights: brokerReportRights, value: brokerReport},
	{resource: aboutBroker, name: report.VersionName, repeat: true, value: versionReport},
	{resource: aboutBroker, name: report.RestoreName, repeat: true, value: restoreReport},
	{resource: aboutBroker, name: accessstatus.ClientName, rights: whoAmIReportRights, value: whoAmIReport},
	{resource: aboutBroker, name: accessstatus.PolicyName, rights: policyReportRights, value: policyReport},
	{resource: aboutBroker, name: accessstatus.BrokerName, rights: policyReportRights, value: identityReport},
	{resource: aboutBroker, name: replicastatus.DeletionsName, rights: deletionsRights, value: deletionsReport},
	{resource: aboutBroker, name: replicastatus.ReleasePrefix, rights: deletionsRights, value: releaseReport, changesState: true},
	{resource: aboutBroker, name: replicastatus.LossesPrefix, rights: prepareLossesReport, value: lossesReport, changesState: true},
	{resource: aboutBroker, name: replicastatus.DamagePrefix, rights: prepareDamageReport, value: damageReport, changesState: true},
	{resource: aboutBroker, name: fault.ReportName, value: faultsReport},
	{resource: aboutBroker, name: mirrorstatus.ConfigName, value: mirrorBrokerReport},
	{resource: aboutBroker, name: mirrorstatus.ProbePrefix, rights: mirrorAdminRights, value: mirrorBrokerReport},
	{resource: aboutBroker, name: mirrorstatus.ACLsPrefix, rights: mirrorAdminRights, value: mirrorBrokerReport},
	{resource: aboutBroker, name: mirrorstatus.RefreshPrefix, rights: mirrorAdminRights, value: mirrorBrokerReport, changesState: true},
	{resource: aboutBroker, name: mirrorstatus.RestorePrefix, rights: mirrorAdminRights, value: mirrorBrokerReport, changesState: true},
	{resource: aboutBroker, name: mirrorstatus.ForksPrefix, rights: mirrorAdminRights, value: mirrorBrokerReport},
	{resource: aboutBroker, name: mirrorstatus.CandidatesPrefix, rights: mirrorAdminRights, value: mirrorBrokerReport},
	{resource: aboutBroker, name: mirrorstatus.LeftoversName, rights: leftoversRights, value: leftoversReport, changesState: true},
	{resource: aboutTopic, name: mirrorstatus.ConfigName, rights: mirrorTopicRights, value: mirrorTopicReport,
		doc: "How far the partitions that this broker leads have copied their source, as JSON."},
	{resource: aboutTopic, name: relaystatus.ConfigName, rights: relayReportRights, value: relayReport,
		doc: "The pending records of the partitions that this broker leads, as JSON."},
	{resource: aboutTopic, name: tierstatus.ConfigName, value: tierReport,
		doc: "The local and remote records of the partitions that this broker leads, as JSON."},
	{resource: aboutTopic, name: replicastatus.GapsName, rights: offsetsReportRights, value: gapsReport},
	{resource: aboutTopic, name: replicastatus.LogStartName, rights: offsetsReportRights, value: logStartReport},
	{resource: aboutTopic, name: replicastatus.RecordsEndName, rights: offsetsReportRights, value: recordsEndReport},
	{resource: aboutTopic, name: report.RestoreName, value: restoredTopicReport},
	{resource: aboutGroup, name: sharestatus.ConfigName, value: shareReport,
		doc: "The unfinished records of the partitions that this broker leads, as JSON."},
	{resource: aboutGroup, name: sharestatus.JobsPrefix, rights: jobsReportRights, value: jobsReport},
	{resource: aboutGroup, name: sharestatus.GroupName, rights: groupReportRights, value: groupReport},
	{resource: aboutGroup, name: sharestatus.ClaimPrefix, rights: groupReportRights, value: claimReport, changesState: true},
}

// settingsAndReports returns the settings of a resource, and the reports that the request names.
// A report whose own authorization returns grantOnlyReport is returned alone.
func (res *describedResource) settingsAndReports() ([]config.Entry, error) {
	for i := range configReports {
		c := &configReports[i]
		if c.rights == nil || c.askedName(res) == "" {
			continue
		}
		access, err := c.rights(res)
		if err != nil {
			return nil, err
		}
		if access == grantOnlyReport {
			return c.appendTo(nil, res)
		}
	}
	entries, err := res.settingEntries()
	if err != nil {
		return nil, err
	}
	for i := range configReports {
		entries, err = configReports[i].appendTo(entries, res)
		if err != nil {
			return nil, err
		}
	}
	return entries, nil
}

// askedName returns the name under which a resource gets the report, or "" if it does not get it.
func (c *configReport) askedName(res *describedResource) string {
	if res.ResourceType != c.resource || (res.repeated && !c.repeat) {
		return ""
	}
	isPrefix := strings.HasSuffix(c.name, ".")
	for _, name := range res.ConfigNames {
		if name == c.name || (isPrefix && strings.HasPrefix(name, c.name)) {
			return name
		}
	}
	return ""
}

// appendTo appends the report, if the resource gets it.
func (c *configReport) appendTo(entries []config.Entry, res *describedResource) ([]config.Entry, error) {
	e := config.Entry{
		Name:     c.askedName(res),
		Doc:      c.doc,
		ReadOnly: true,
		Source:   kmsg.ConfigSourceDefaultConfig,
		Type:     kmsg.ConfigTypeString,
	}
	if e.Name == "" {
		return entries, nil
	}
	switch value := c.value(res).(type) {
	case nil:
		return entries, nil
	case string:
		e.Value = value
	default:
		encoded, err := json.Marshal(value)
		if err != nil {
			return nil, err
		}
		e.Value = string(encoded)
	}
	return append(entries, e), nil
}

// mayGetLargeReport reports whether a request qualifies for a report that is large or expensive. It must ask for nothing else, so that
// it cannot multiply the work. It must have a flexible version, because earlier ones limit a value to 32 KiB.
func (res *describedResource) mayGetLargeReport() bool {
	return res.req.IsFlexible() && res.asksOnlyForReport()
}
