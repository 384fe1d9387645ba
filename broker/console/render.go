package console

import (
	"bytes"
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/a-h/templ"
)

// page is what a handler shows.
type page struct {
	title   string
	scripts []string // files in static/
	content templ.Component
	actions []view // to which the page leads
	still   bool   // it never loads itself again
}

// frame is what is around the content of every page.
type frame struct {
	Title    string
	Section  section
	User     string
	CanLogIn bool // and has not done so
	Path     string
	Refresh  int // in seconds; 0 if the page does not load itself again
	CanWait  bool
	Server   string // the broker and its version
	Now      time.Time
	Files    files
	Scripts  []string
	Actions  []view
	Content  templ.Component
}

// show responds to a request with a page.
func (c *Console) show(w http.ResponseWriter, r *request, p page) error {
	v := r.visitor
	// Without script, a browser can only load a page again as a whole.
	if seconds, err := strconv.Atoi(r.URL.Query().Get("refresh")); err == nil && seconds >= minRefresh && seconds <= 3600 {
		v.refresh = seconds
		w.Header().Set("Refresh", strconv.Itoa(seconds))
	}
	p.actions = c.actionLinks(r.URL)
	c.write(w, http.StatusOK, v, p)
	return nil
}

const minRefresh = 2 // seconds

func (c *Console) write(w http.ResponseWriter, status int, v visitor, p page) {
	f := frame{
		Title: p.title, Section: v.section, User: v.user, CanLogIn: c.cfg.Logins && v.user == "" && v.path != "",
		Path: v.path, Refresh: v.refresh, CanWait: status == http.StatusOK && v.path != "" && !p.still, Actions: p.actions,
		Server: "Broker " + strconv.Itoa(int(c.cfg.BrokerID)), Now: time.Now(), Files: c.files, Scripts: p.scripts, Content: p.content,
	}
	if c.cfg.Version != "" {
		f.Server += ", version " + c.cfg.Version
	}
	var out bytes.Buffer
	if err := f.html().Render(context.Background(), &out); err != nil {
		c.cfg.Logger.Error("a page of the console cannot be written", "page", v.path, "err", err)
		http.Error(w, "This page cannot be written. The log of the broker says why.", http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(status)
	_ = writeVisible(w, out.Bytes()) // only fails if the browser has gone
}

// withParameter returns an address with another value of a parameter, or without it if the value is
// empty.
func withParameter(address, name, value string) string {
	u, err := url.Parse(address)
	if err != nil {
		return address
	}
	q := u.Query()
	if q.Del(name); value != "" {
		q.Set(name, value)
	}
	u.RawQuery = q.Encode()
	return u.String()
}
