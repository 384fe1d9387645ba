package console

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/admin"
)

var backToQuotas = link("Show the quotas", "/quotas")

// quotaLabels has the names of entities and quotas for people. An entity is what a quota applies to, such as a user or a client id.
var quotaLabels = map[string]string{
	admin.QuotaUser: "User", admin.QuotaClient: "Client id", admin.QuotaIP: "IP address",
	"producer_byte_rate": "Produce, bytes/s", "consumer_byte_rate": "Fetch, bytes/s", "request_percentage": "Request time, %",
	"controller_mutation_rate": "Partition changes/s", "connection_creation_rate": "Connections/s",
}

// quotaKinds lists the kinds of entities, each with the Kafka entity types that identify it.
var quotaKinds = []struct {
	title string
	types []string
}{
	{"User", []string{admin.QuotaUser}}, {"Client id", []string{admin.QuotaClient}},
	{"User and client id", []string{admin.QuotaUser, admin.QuotaClient}}, {"IP address", []string{admin.QuotaIP}},
}

// addQuotas returns the dialog for an entity that has no quotas yet. The URL's parameter "for" chooses its kind, such as
// "user,client-id", and the dialog has a link to each kind.
func addQuotas(r *request) (*dialog, error) {
	d := &dialog{Title: "Add quotas", Lead: "Each broker applies a quota by itself. Fill in at least one.", Back: backToQuotas}
	chosen := cmp.Or(r.URL.Query().Get("for"), admin.QuotaUser)
	q := admin.Quotas{Entity: admin.QuotaEntity{}}
	for _, kind := range quotaKinds {
		key := strings.Join(kind.types, ",")
		d.Choices = append(d.Choices, linkView{Title: kind.title, Address: address(r.URL.Path, nil, "for", key), Current: key == chosen})
		if key == chosen {
			for _, t := range kind.types {
				q.Entity[t] = r.field(t) // the user, client id or address that was entered in the form
				d.Fields = append(d.Fields, field{Name: t, Label: quotaLabels[t], Help: "Leave it empty for the default."})
			}
		}
	}
	if len(q.Entity) == 0 { // the URL names an unknown kind
		return nil, errForm("There are no quotas for %s.", quote(chosen))
	}
	d.Fields = append(d.Fields, quotaFields(q)...)
	d.subject = []any{"entity", q.Entity.String()}
	d.plan = func() (*plan, error) {
		present, err := findQuotas(r, quotaID(q))
		if err != nil {
			return nil, err
		}
		if present.Entity != nil {
			return nil, errForm("There are quotas for %s already. Edit them in the list.", q.Entity)
		}
		return planQuotas(r, q, r.field)
	}
	return d, nil
}

func editQuotas(r *request) (*dialog, error) {
	d, q, err := quotaDialog(r, "Edit", r.field)
	if err != nil {
		return nil, err
	}
	d.Lead = "Each broker applies a quota by itself. An empty field removes its quota."
	d.Fields = quotaFields(q)
	return d, nil
}

func removeQuotas(r *request) (*dialog, error) {
	d, _, err := quotaDialog(r, "Remove", func(string) string { return "" }) // an empty value removes its quota
	return d, err
}

// quotaDialog finds the quotas of the entity in the URL, and returns them with a dialog. The function wanted gives their new values.
func quotaDialog(r *request, verb string, wanted func(name string) string) (*dialog, admin.Quotas, error) {
	q, err := findQuotas(r, r.URL.Query().Get("id"))
	if err != nil {
		return nil, q, err
	}
	if q.Entity == nil {
		return nil, q, problem{status: http.StatusNotFound, title: "There are no such quotas", text: "They may have been removed meanwhile."}
	}
	return &dialog{
		Title:   verb + " the quotas of " + q.Entity.String(),
		Back:    backToQuotas,
		state:   fmt.Sprint(q.Values),
		subject: []any{"entity", q.Entity.String()},
		plan:    func() (*plan, error) { return planQuotas(r, q, wanted) },
	}, q, nil
}

// findQuotas returns the quotas of the entity with this id, or the zero value if it has none. The id is a hash of the entity,
// as quotaID makes it for URLs.
func findQuotas(r *request, id string) (admin.Quotas, error) {
	all, err := admin.FindQuotas(r.Context(), r.ownBroker())
	if i := slices.IndexFunc(all, func(q admin.Quotas) bool { return quotaID(q) == id }); i >= 0 {
		return all[i], err
	}
	return admin.Quotas{}, err
}

func quotaFields(q admin.Quotas) (fields []field) {
	for _, name := range q.Entity.QuotaNames() {
		fields = append(fields, field{Name: name, Label: quotaLabels[name], Help: name, Value: quotaValue(q, name)})
	}
	return fields
}

// planQuotas returns the plan that changes the quotas q to the wanted values. An empty value means no quota.
func planQuotas(r *request, q admin.Quotas, wanted func(name string) string) (*plan, error) {
	p := &plan{
		Text:   "The change applies at once to " + q.Entity.String() + ".",
		Sheet:  newSheet("Quota", "Now", "New"),
		Button: "Change the quotas",
	}
	var set []admin.Property
	var remove []string
	for _, name := range q.Entity.QuotaNames() {
		old := quotaValue(q, name)
		value := wanted(name)
		switch value {
		case old:
			continue
		case "":
			remove = append(remove, name)
			p.confirmByTyping(q.Entity.String())
		default:
			set = append(set, admin.Property{Name: name, Value: value})
		}
		p.Sheet.add(quotaLabels[name], cmp.Or(old, "None"), cmp.Or(value, "None"))
		p.details = append(p.details, name, "from "+cmp.Or(old, "none")+" to "+cmp.Or(value, "none"))
	}
	if len(p.Sheet.Rows) == 0 {
		return nil, errForm("Enter a new value for at least one quota.")
	}
	if set == nil { // the change only removes quotas
		p.Button = "Remove the quotas"
	}
	isDefault := slices.Contains(slices.Collect(maps.Values(q.Entity)), "") // an empty name stands for the default
	if isDefault {
		p.Text += " A default applies to all who have no quota of their own. That can include this console."
	}
	p.Warnings = asWarnings(q.Entity.Warnings(set, remove))
	p.done = outcome{
		Title: "The quotas are changed",
		Text:  "The console has changed " + counted(len(p.Sheet.Rows), "quota") + " of " + q.Entity.String() + ".",
	}
	p.do = func(r *request) error {
		// Stop if somebody has changed the quotas since the preview. dialog.state detects that too, but addQuotas does not set it.
		now, err := findQuotas(r, quotaID(q))
		if err != nil {
			return err
		}
		if fmt.Sprint(now.Values) != fmt.Sprint(q.Values) {
			return errChanged
		}
		return q.Entity.Alter(r.Context(), r.ownBroker(), set, remove)
	}
	if set == nil { // only new values need the brokers' validation
		return p, nil
	}
	return p, q.Entity.Validate(r.Context(), r.ownBroker(), set, remove)
}
