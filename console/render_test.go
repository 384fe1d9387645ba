package console

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/a-h/templ"

	"github.com/gracchus-mq/gracchus/internal/testkit/race"
)

// Text of users stays text on every page and in every place: whatever it is, the page has the same tags
// with the same attributes, and no link runs a script.
func TestTextStaysText(t *testing.T) {
	race.SkipSequential(t)
	for _, yes := range []bool{true, false} {
		usual := everyPage(t, "x", yes)
		for _, text := range []string{`"'><script>alert(1)</script>`, `' onclick=alert(1) "`, "&#34;&gt;", "javascript:alert(1)", " JavaScript:alert(1)"} {
			for name, page := range everyPage(t, text, yes) {
				if got, want := skeleton(page), skeleton(usual[name]); got != want {
					t.Errorf("%s with the text %s has other tags:\n%s\nwant:\n%s", name, text, got, want)
				}
				for _, link := range links.FindAllStringSubmatch(page, -1) {
					if strings.HasPrefix(strings.ToLower(strings.TrimSpace(link[1])), "javascript:") {
						t.Errorf("%s has the link %s", name, link[0])
					}
				}
			}
		}
		for name, page := range usual {
			if found := refused.FindString(page); found != "" {
				t.Errorf("%s has %q, which the content security policy refuses", name, found)
			}
		}
	}
}

var (
	links   = regexp.MustCompile(` (?:href|src|action)="([^"]*)"`)
	refused = regexp.MustCompile(`<style| style=| on[a-z]+=|<script>|https?://`)
	values  = regexp.MustCompile(`"[^"]*"`)
	tags    = regexp.MustCompile(`<[^>]*>`)
)

// skeleton returns the tags of a page with the names of their attributes.
func skeleton(page string) string {
	return strings.Join(tags.FindAllString(values.ReplaceAllString(page, ""), -1), "\n")
}

// everyPage returns all pages by name. Every text on them is the same, and every condition is yes.
func everyPage(t *testing.T, text string, yes bool) map[string]string {
	c := New(Config{Open: true, Version: text, ClusterName: func() string { return text }})
	defer c.Close()
	pages := map[string]string{}
	for name, content := range map[string]templ.Component{
		"activity":      filled(activityPage{}, text, yes).html(),
		"action done":   filled(outcome{}, text, yes).html(),
		"cluster":       filled(clusterPage{overview: &overview{}}, text, yes).html(),
		"configuration": filled(configurationPage{}, text, yes).html(),
		"dialog form":   filled(dialogPage{dialog: &dialog{}}, text, yes).form(),
		"dialog plan":   filled(dialogPage{dialog: &dialog{}}, text, yes).html(),
		"dialog choice": dialogPage{dialog: &dialog{}, Plan: &plan{Question: text, Answers: []linkView{link(text, "/", "q", text)}}}.html(),
		"dialog input":  field{Name: text, Value: text, Example: text, Suggestions: []string{text}}.html(),
		"dialog text":   field{Name: text, Value: text, Example: text, Rows: 2}.html(),
		"letter filter": letterFilter(text, url.Values{"id": {text}, "key": {text}}),
		"follow":        filled(&followPage{messagesPage: &messagesPage{}}, text, yes).html(),
		"rights":        filled(rightsPage{}, text, yes).html(),
		"security":      filled(securityPage{}, text, yes).html(),
		"group":         filled(groupPage{}, text, yes).html(),
		"groups":        filled(groupsPage{}, text, yes).html(),
		"login":         filled(loginForm{}, text, yes).html(),
		"message":       filled(messagePage{}, text, yes).html(),
		"messages":      filled(&messagesPage{}, text, yes).html(),
		"problem":       problem{text: text}.html(),
		"problems":      new(filled(diagnosis{}, text, yes)).html(),
		"queue":         filled(queuePage{}, text, yes).html(),
		"queues":        filled(queuesPage{}, text, yes).html(),
		"streams":       filled(streamsPage{}, text, yes).html(),
		"instances":     filled(streamsOverview{}, text, yes).html(),
		"members":       filled(streamsMembers{}, text, yes).html(),
		"tasks":         filled(streamsTasks{}, text, yes).html(),
		"topology":      filled(streamsTopology{}, text, yes).html(),
		"topic":         filled(topicPage{}, text, yes).html(),
		"topics":        filled(topicsPage{}, text, yes).html(),
	} {
		w := httptest.NewRecorder()
		c.layout.write(w, http.StatusOK, visitor{section: topicsSection, user: text, path: "/topics?q=" + url.QueryEscape(text)}, page{title: text, content: content})
		if w.Code != http.StatusOK || !strings.Contains(w.Body.String(), "</html>") {
			t.Fatalf("%s: %d %s", name, w.Code, w.Body)
		}
		pages[name] = w.Body.String()
	}
	return pages
}

func filled[T any](data T, text string, yes bool) T {
	fill(reflect.ValueOf(&data).Elem(), text, yes)
	return data
}

// fill sets everything in the data of a page. Lists get one element, and numbers are 2.
func fill(v reflect.Value, text string, yes bool) {
	switch v.Kind() {
	case reflect.String:
		v.SetString(text)
	case reflect.Bool:
		v.SetBool(yes)
	case reflect.Int, reflect.Int8, reflect.Int32, reflect.Int64:
		v.SetInt(2)
	case reflect.Float64:
		v.SetFloat(2)
	case reflect.Interface:
		if yes && v.Type() == reflect.TypeFor[error]() {
			v.Set(reflect.ValueOf(errors.New(text)))
		}
	case reflect.Pointer:
		if v.IsNil() {
			v.Set(reflect.New(v.Type().Elem()))
		}
		fill(v.Elem(), text, yes)
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			v.SetBytes([]byte(text))
			return
		}
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0), text, yes)
	case reflect.Map:
		key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		fill(key, text, yes)
		fill(value, text, yes)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(key, value)
	case reflect.Struct:
		if v.Type() == reflect.TypeFor[list]() {
			v.Addr().Interface().(*list).query = url.Values{"q": {text}, "span": {text}}
		}
		for i := range v.NumField() {
			if field := v.Type().Field(i); field.IsExported() || field.Anonymous {
				fill(v.Field(i), text, yes)
			}
		}
	}
}
