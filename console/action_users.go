package console

import (
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/scram"
)

var (
	backToUsers    = link("Show the users", "/users")
	passwordFields = []field{
		{Name: "password", Label: "Password", Type: "password"},
		{Name: "again", Label: "The same again", Type: "password"},
	}
)

func addUser(r *request) (*dialog, error) {
	d := &dialog{Title: "Add a user", Lead: "The user authenticates with SCRAM. Its ACLs decide what it may do.", Back: backToUsers}
	mechanism := field{
		Name:    "mechanism",
		Label:   "Mechanism",
		Options: []string{"SCRAM-SHA-512", "SCRAM-SHA-256"},
		Value:   admin.DefaultMechanism.String(),
		Help:    "The listener must offer it.",
	}
	d.Fields = slices.Concat([]field{{Name: "name", Label: "Name"}}, passwordFields, []field{mechanism})
	d.plan = func() (*plan, error) {
		name := r.field("name")
		d.subject = []any{"name", name}
		m, err := scram.ParseMechanism(r.field("mechanism"))
		if err != nil {
			return nil, errForm("Choose a mechanism.")
		}
		if err := admin.CheckUserAndIterations(name, admin.DefaultIterations); err != nil {
			return nil, errNothingChanged(err)
		}
		if err := admin.CheckVisibleName(name); err != nil {
			return nil, errNothingChanged(err)
		}
		password, err := parsePassword(r)
		if err != nil {
			return nil, err
		}
		if err := checkUserIsNew(r, name); err != nil {
			return nil, err
		}
		p := planUser(name, map[scram.Mechanism]int{m: admin.DefaultIterations})
		p.Warnings = reviewPasswords(r, admin.PasswordChange{User: name, Mechanisms: []scram.Mechanism{m}})
		p.Text = "The user can log in at once, with all rights that its name has already."
		p.Button = "Add the user"
		p.done = outcome{Title: "The user is added", Text: "The user " + quote(name) + " can log in.",
			Links: []linkView{backToUsers, link("Show the rights", "/rights", "principal", protocol.User(name).String())}}
		p.do = func(r *request) error {
			if err := checkUserIsNew(r, name); err != nil { // somebody may have added the user since the preview
				return err
			}
			return admin.SetPassword(r.Context(), r.admin, name, m, password, admin.DefaultIterations)
		}
		return p, nil
	}
	return d, nil
}

// checkUserIsNew returns an error if a user exists. admin.SetPassword would replace the password of such a user.
func checkUserIsNew(r *request, name string) error {
	present, err := admin.UserPasswords(r.Context(), r.admin, name)
	if len(present) > 0 {
		return errForm("The user %s exists already. The list of users leads to its password.", quote(name))
	}
	return err
}

func parsePassword(r *request) (string, error) {
	password := r.PostForm.Get("password")
	if password == "" || password != r.PostForm.Get("again") {
		return "", errForm("Enter the same password twice.")
	}
	return password, nil
}

// reviewPasswords finds out from the brokers what depends on the user's passwords, and returns the warnings for the preview.
func reviewPasswords(r *request, change admin.PasswordChange) []string {
	return asWarnings(admin.ReviewPasswords(r.Context(), r.client, r.ownBroker(), change))
}

// planUser returns a plan whose table lists passwords of a user, one for each mechanism.
func planUser(name string, iterationsOf map[scram.Mechanism]int) *plan {
	mechanisms := slices.Sorted(maps.Keys(iterationsOf))
	p := &plan{Sheet: newSheet("User", "Mechanism", "Iterations"), details: []any{"mechanisms", joinNames(mechanisms)}}
	for _, m := range mechanisms {
		p.Sheet.add(name, m.String(), formatCount(iterationsOf[m]))
	}
	return p
}

// userDialog returns a dialog that replaces or deletes the present passwords of a user. The function finish completes the plan.
func userDialog(
	r *request, title string, finish func(p *plan, name string, iterationsOf map[scram.Mechanism]int) error,
) (*dialog, error) {
	name := r.URL.Query().Get("name")
	iterationsOf, err := admin.UserPasswords(r.Context(), r.admin, name)
	if err != nil {
		return nil, err
	} else if len(iterationsOf) == 0 {
		return nil, problem{
			status: http.StatusNotFound,
			title:  "There is no such user",
			text:   "The user " + quote(name) + " has no password for SCRAM.",
		}
	}
	d := &dialog{Title: title + " " + name, Back: backToUsers, state: fmt.Sprint(iterationsOf), subject: []any{"name", name}}
	d.plan = func() (*plan, error) {
		p := planUser(name, iterationsOf)
		p.confirmByTyping(name)
		mechanisms := slices.Collect(maps.Keys(iterationsOf))
		p.Warnings = reviewPasswords(r, admin.PasswordChange{User: name, Present: iterationsOf, Mechanisms: mechanisms})
		err := finish(p, name, iterationsOf)
		return p, err
	}
	return d, nil
}

func changePassword(r *request) (*dialog, error) {
	d, err := userDialog(r, "Change the password of", func(p *plan, name string, iterationsOf map[scram.Mechanism]int) error {
		password, err := parsePassword(r)
		if err != nil {
			return err
		}
		p.Text = "The new password replaces these."
		p.Button = "Change the password"
		p.done = outcome{Title: "The password is changed", Text: "The user " + quote(name) + " has a new password."}
		p.do = func(r *request) error {
			for m, iterations := range iterationsOf {
				if err := admin.SetPassword(r.Context(), r.admin, name, m, password, iterations); err != nil {
					return err
				}
			}
			return nil
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	d.Lead = "The new password applies to all mechanisms of this user."
	d.Fields = slices.Clone(passwordFields)
	return d, nil
}

func deleteUser(r *request) (*dialog, error) {
	return userDialog(r, "Delete the user", func(p *plan, name string, iterationsOf map[scram.Mechanism]int) error {
		p.Text = "This deletes the passwords of the user. Its ACLs, quotas and delegation tokens stay."
		p.Button = "Delete the user"
		p.done = outcome{Title: "The user is deleted", Text: "The user " + quote(name) + " has no password for SCRAM any more."}
		principal := protocol.User(name).String()
		// Ignore the error, which is normal if there is no authorizer.
		acls, _ := admin.FindACLs(r.Context(), r.ownBroker(), []admin.ACLFilter{admin.ACLsOf(principal)})
		if len(acls) > 0 {
			p.done.Text += " A new user with this name would get its " + counted(len(acls), "ACL") + "."
			p.done.Links = []linkView{backToUsers, removeACLsLink("Remove its ACLs", principal)}
		}
		p.do = func(r *request) error {
			_, err := admin.DeletePasswords(r.Context(), r.admin, name, slices.Sorted(maps.Keys(iterationsOf)))
			return err
		}
		return nil
	})
}
