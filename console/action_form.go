package console

import (
	"fmt"
	"net/http"
	"strings"
)

// actionForm is what all forms of actions have.
type actionForm struct {
	Address string // to which the form is sent
	Token   string // against cross-site request forgery
	Error   string // why the last attempt has failed
	status  int
}

// newForm returns a form for the page of a request. failure may be nil.
func (a *actions) newForm(r *request, failure error) actionForm {
	f := actionForm{Address: r.URL.RequestURI(), Token: a.guard.token(r.session), status: http.StatusOK}
	if failure != nil {
		p := asProblem(failure)
		f.Error = p.text
		f.status = p.status
	}
	return f
}

// showForm responds with a page. It turns off the automatic refresh, which would lose the user's input.
func (r *request) showForm(f actionForm, p page) error {
	p.neverReloads = true
	r.layout.write(r.response, f.status, r.visitorWithProblems(), p)
	return nil
}

// errForm returns the problem for input that is invalid, or that does not fit the cluster.
func errForm(format string, values ...any) error {
	return problem{status: http.StatusBadRequest, title: "This is not possible", text: fmt.Sprintf(format, values...)}
}

// field returns a field of the form without the spaces around it.
func (r *request) field(name string) string { return strings.TrimSpace(r.PostForm.Get(name)) }

// textArea returns a field with several lines. Browsers end them with CR LF, whatever the user has typed.
func (r *request) textArea(name string) string {
	return strings.ReplaceAll(r.PostForm.Get(name), "\r\n", "\n")
}

// pairs reads lines of the form name=value. It skips blank lines. The parameter what, such as "a header", is for the error text.
func pairs(text, what string) (all [][2]string, err error) {
	for line := range strings.SplitSeq(text, "\n") {
		if strings.TrimSpace(line) == "" {
			continue
		}
		name, value, found := strings.Cut(line, "=")
		name = strings.TrimSpace(name)
		if !found || name == "" {
			return nil, errForm("%s is not %s. Write name=value, one in each line.", quote(line), what)
		}
		all = append(all, [2]string{name, value})
	}
	return all, nil
}
