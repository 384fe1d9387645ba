package acl

import "slices"

// NetworkReport lists the ACLs that name a network, for the log and for doctor. Each list has the texts of the ACLs.
type NetworkReport struct {
	Allows, Denies []string
	Malformed      []string // they match no client
}

// ReportNetworks returns the ACLs of the snapshot that name a network. The lists are sorted.
func (s *Snapshot) ReportNetworks() (report NetworkReport) {
	for p, r := range s.rules.all() {
		for _, e := range r.entries {
			b := Binding{Pattern: p, Entry: e}
			switch {
			case !NamesNetwork(e.Host):
			case !IsNetwork(e.Host):
				report.Malformed = append(report.Malformed, b.String())
			case e.Permission == Allow:
				report.Allows = append(report.Allows, b.String())
			case e.Permission == Deny:
				report.Denies = append(report.Denies, b.String())
			}
		}
	}
	slices.Sort(report.Allows)
	slices.Sort(report.Denies)
	slices.Sort(report.Malformed)
	return report
}
