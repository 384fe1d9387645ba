package console

import (
	"bytes"
	"context"
	"log/slog"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/a-h/templ"
)

// page is what a handler shows.
type page struct {
	title        string
	scripts      []string // files in static/
	content      templ.Component
	actions      []linkView // the links to actions
	tabs         []linkView // the links to other pages about the same thing; if nil, they follow from the URL
	neverReloads bool
}

// frame has the data for frame.templ.
type frame struct {
	page
	visitor
	CanLogIn        bool   // logins are enabled, and the visitor has not logged in
	OffersReloading bool   // the page shows the link that makes it reload itself at intervals
	Cluster         string // the name of the cluster; "" if the visitor may not see one
	Server          string // the broker and its version
	Now             time.Time
	Files           files
}

// layout writes pages with the frame around them. It does not change after New.
type layout struct {
	files    files
	brokerID int32 // the id of the broker that serves the console
	version  string
	logins   bool // users can log in
	cluster  clusterName
	logger   *slog.Logger
}

// A page may reload itself at an interval between these numbers of seconds.
const minRefresh, maxRefresh = 2, 3600

func (r *request) show(p page) error {
	v := r.visitorWithProblems()
	// The parameter "refresh" makes the browser reload the whole page at intervals, which needs no script.
	seconds, err := strconv.Atoi(r.URL.Query().Get("refresh"))
	if err == nil && seconds >= minRefresh && seconds <= maxRefresh {
		v.refresh = seconds
		r.response.Header().Set("Refresh", strconv.Itoa(seconds))
	}
	if p.tabs == nil {
		p.tabs = tabs(r.URL)
	}
	if r.actions.enabled {
		p.actions = append(p.actions, actionLinks(r)...)
	}
	p.actions = offered(r, p.actions...)
	r.layout.write(r.response, http.StatusOK, v, p)
	return nil
}

func (r *request) redirect(address string) error {
	http.Redirect(r.response, r.Request, address, http.StatusSeeOther)
	return nil
}

func (l *layout) fail(w http.ResponseWriter, v visitor, p problem) {
	if p.reloads {
		w.Header().Set("Refresh", strconv.Itoa(minRefresh))
	}
	l.write(w, p.status, v, page{title: p.title, content: p.html()})
}

// write responds with a page inside its frame. It renders into a buffer first, so that a failure can still change the status.
func (l *layout) write(w http.ResponseWriter, status int, v visitor, p page) {
	isLoginPage := v.isOnLoginPage()
	offersReloading := status == http.StatusOK && !isLoginPage && !p.neverReloads
	f := frame{
		page:            p,
		visitor:         v,
		Cluster:         l.cluster.nameFor(v),
		CanLogIn:        l.logins && v.user == "" && !isLoginPage,
		OffersReloading: offersReloading,
		Server:          "Broker " + strconv.Itoa(int(l.brokerID)),
		Now:             time.Now(),
		Files:           l.files,
	}
	if l.version != "" {
		f.Server += ", version " + l.version
	}
	var out bytes.Buffer
	if err := f.html().Render(context.Background(), &out); err != nil {
		l.logger.Error("a page of the console cannot be written", "page", v.path, "err", err)
		http.Error(w, "This page cannot be written. The log of the broker says why.", http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(status)
	// writeVisible escapes invisible characters, which names and records may contain. It fails only if the browser has gone.
	_ = writeVisible(w, out.Bytes())
}

// withParameter returns an address with another value of a parameter, or without it if the value is
// empty.
func withParameter(address, name, value string) string {
	u, err := url.Parse(address)
	if err != nil {
		return address
	}
	q := u.Query()
	q.Del(name)
	if value != "" {
		q.Set(name, value)
	}
	u.RawQuery = q.Encode()
	return u.String()
}
