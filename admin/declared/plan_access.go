package declared

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// A file declares all ACLs of each principal that it names. The ACLs of other principals stay.

// planQuotas plans the changes of quotas. For an entity in the file, a quota that the file does not set is removed.
func (p *planner) planQuotas() {
	present := map[string]map[string]float64{}
	for _, q := range p.cluster.quotas {
		present[q.Entity.String()] = q.Values
	}
	for key, q := range sorted(p.file.quotas) {
		change := QuotaChange{Entity: q.entity}
		for _, name := range slices.Sorted(slices.Values(q.entity.QuotaNames())) {
			s := SettingChange{Name: name}
			if value, set := present[key][name]; set {
				s.Before = new(admin.FormatQuota(value))
			}
			if written, set := q.config[name]; set {
				value, _ := admin.ParseQuota(name, written) // it was checked when the file was parsed
				s.After = new(admin.FormatQuota(value))
			}
			if text.OrEmpty(s.Before) != text.OrEmpty(s.After) {
				change.Settings = append(change.Settings, s)
			}
		}
		if len(change.Settings) > 0 {
			p.Quotas = append(p.Quotas, change)
			set, remove := change.Settings.Split()
			p.Warnings = append(p.Warnings, q.entity.Warnings(set, remove)...)
		}
	}
}

type aclDifferences struct {
	added   []rule // each is an ACL with its line in the file
	removed []admin.ACL
	kept    []admin.ACL // the file's ACLs that exist already
	others  []string    // the principals that the file does not name, sorted
}

func diffACLs(f *File, present []admin.ACL) (d aclDifferences) {
	exists, wanted := map[acl.Binding]bool{}, map[acl.Binding]bool{}
	for _, a := range present {
		exists[a.Binding()] = true
	}
	for _, rules := range sorted(f.acls) {
		for _, r := range rules {
			key := r.Binding()
			repeated := wanted[key] // the file has this ACL more than once
			if !exists[key] && !repeated {
				d.added = append(d.added, r)
			}
			wanted[key] = true
		}
	}
	for _, a := range present {
		_, named := f.acls[a.Principal]
		switch {
		case !named:
			d.others = append(d.others, a.Principal)
		case wanted[a.Binding()]:
			d.kept = append(d.kept, a)
		default:
			d.removed = append(d.removed, a)
		}
	}
	d.others = lists.Distinct(d.others)
	return d
}

// readACLs reads the cluster's ACLs. If the file changes them, it also reads the authorizer's settings. planACLs needs them
// to find out whom the change locks out.
func (c *Cluster) readACLs(ctx context.Context, client *kgo.Client, f *File) (err error) {
	c.acls, err = admin.AllACLs(ctx, client)
	if err != nil {
		return err
	}
	d := diffACLs(f, c.acls)
	change := admin.ACLChange{Present: c.acls, Remove: d.removed}
	for _, r := range d.added {
		change.Add = append(change.Add, r.ACL)
	}
	if len(change.Add)+len(change.Remove) > 0 {
		c.authorizer = admin.ReadAuthorizer(ctx, client, admin.BootstrapFirst{Client: client}, change)
	}
	return nil
}

// planACLs plans the changes of ACLs. It refuses a new ACL that can match nothing. If the cluster already has such an ACL,
// that is only a warning, so that an exported file can be applied.
func (p *planner) planACLs() {
	if len(p.file.acls) == 0 {
		return
	}
	d := diffACLs(p.file, p.cluster.acls)
	// This ACLChange is only reviewed, and never applied. It lists the kept ACLs as added, so that the review warns of their mistakes too.
	change := admin.ACLChange{Present: p.cluster.acls, Add: d.kept, Remove: d.removed}
	refusedLine := 0 // a line of the file can have several ACLs, but gets only one refusal
	for _, r := range d.added {
		p.AddACLs = append(p.AddACLs, r.ACL)
		err := r.CheckEffect()
		if err == nil {
			change.Add = append(change.Add, r.ACL)
		} else if r.line != refusedLine {
			p.refuse(r.line, "%w", err)
			refusedLine = r.line
		}
	}
	p.RemoveACLs = d.removed
	review := change.Review(p.cluster.authorizer)
	p.Warnings = append(p.Warnings, review.Warnings...)
	p.Lockout = review.Lockout
	// Usually a lock-out needs the user's agreement only if nobody can undo it. Two more cases are treated like that here:
	//   - StopsBrokers: the brokers lose their rights. A file describes the final state, so no later change would repair that.
	//   - AuthorCannotList: without listing the ACLs, the user could not compare the cluster with the file again.
	if review.StopsBrokers || review.AuthorCannotList {
		p.Lockout = admin.IrreversibleLockout
	}
	if len(d.others) > 0 { // to remove all ACLs of a principal, the file must name it with an empty list
		p.warn("the file does not name %s, whose ACLs stay; a principal with [] loses all", text.List(d.others, maxNames))
	}
}
