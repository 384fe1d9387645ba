package console

import (
	"maps"
	"net/url"
	"slices"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/protocol"
)

// This file builds the tabs and the action buttons of the pages. A page's subject is in its URL, as in /topic?name=orders. The
// parameters of a link are names and values, alternating.

// pageSubject returns the topic or the queue that a page is about. Both are empty if it is about neither.
func pageSubject(u *url.URL) (topic, queue string) {
	q := u.Query()
	switch u.Path {
	case "/topic":
		return q.Get("name"), ""
	case "/queue", "/jobs":
		return "", q.Get("id")
	case "/messages", "/follow", "/configuration":
		return q.Get("topic"), q.Get("queue")
	}
	return "", ""
}

// tabs returns the pages that are about the same thing as this one.
func tabs(u *url.URL) []linkView {
	tab := func(title, path string, parameters ...string) linkView {
		return linkView{Title: title, Address: address(path, nil, parameters...), Current: path == u.Path}
	}
	topic, queue := pageSubject(u)
	switch {
	case topic != "":
		// The tabs "Messages" and "Live" keep the current search. filters has names and values, alternating.
		filters := []string{"topic", topic}
		for _, name := range []string{"partition", "key", "form", "text", "header"} {
			filters = append(filters, name, u.Query().Get(name))
		}
		return []linkView{
			tab("Overview", "/topic", "name", topic),
			tab("Messages", "/messages", filters...),
			tab("Live", "/follow", filters...),
			tab("Settings", "/configuration", "topic", topic),
		}
	case queue != "":
		return []linkView{
			tab("Overview", "/queue", "id", queue),
			tab("Jobs", "/jobs", "id", queue),
			tab("Settings", "/configuration", "queue", queue),
		}
	case u.Path == "/topics" || u.Path == "/rules":
		return []linkView{tab("All topics", "/topics"), tab("Rules", "/rules")}
	case slices.Contains([]string{"/acls", "/users", "/quotas", "/rights"}, u.Path):
		return []linkView{tab("ACLs", "/acls"), tab("Users", "/users"), tab("Quotas", "/quotas"), tab("Rights of a user", "/rights")}
	}
	return nil
}

// groupTabs returns the tabs for a group, which depend on its type. A classic group has no settings, so its overview is its only
// page, and shows no tabs.
func groupTabs(u *url.URL, g admin.Group) []linkView {
	if g.Type == admin.ClassicGroup && u.Path == "/group" {
		return nil
	}
	tab := func(title, name string) linkView {
		isCurrent := u.Path == "/group" && u.Query().Get("view") == name
		return linkView{Title: title, Address: address("/group", nil, "id", g.Name, "view", name), Current: isCurrent}
	}
	all := []linkView{tab("Overview", "")}
	if g.Type == admin.StreamsGroup {
		all = append(all, tab("Tasks", tasksTab), tab("Members", membersTab), tab("Topology", topologyTab),
			tab("Partitions", partitionsTab))
	}
	return append(all, linkView{Title: "Settings", Address: address("/configuration", nil, "group", g.Name), Current: u.Path == "/configuration"})
}

func link(title, path string, parameters ...string) linkView {
	return linkView{Title: title, Address: address(path, nil, parameters...)}
}

// actionLinks returns the actions that a page offers. There are none for a topic that the brokers keep for themselves, such as
// __consumer_offsets (IsOwnTopic).
func actionLinks(r *request) (links []linkView) {
	u := r.URL
	id := u.Query().Get("id")
	reset := link("Reset offsets", resetPath, "id", id)
	switch u.Path {
	case "/topics":
		return []linkView{link("Create a topic", createPath)}
	case "/queues":
		return []linkView{link("Create a queue", "/actions/create-queue")}
	case "/relays":
		return []linkView{link("Create a relay topic", "/actions/create-relay")}
	case "/group":
		return []linkView{reset, link("Delete the group", "/actions/delete-group", "id", id)}
	case "/queue":
		return []linkView{link("Send dead letters back", resendPath, "id", id), reset, link("Delete the queue", "/actions/delete-group", "id", id)}
	}
	topic, _ := pageSubject(u)
	if topic == "" {
		return nil
	}
	// A topic that takes part in a mirror between clusters allows fewer actions. Any other topic allows all of them.
	state := mirrorState(r, topic)
	if state.TakesWrites() && !protocol.IsOwnTopic(topic) {
		links = append(links, link("Write a message", writePath, "topic", topic))
	}
	if u.Path != "/topic" {
		return links // only the topic's overview has the other actions
	}
	if protocol.IsOwnTopic(topic) {
		return links
	}
	if state.IsOrdinary() { // no mirror restricts the topic
		links = append(links, link("Add partitions", "/actions/add-partitions", "topic", topic))
	}
	if !state.IsCopy() { // in a copy, only the mirror may delete records
		links = append(links, link("Delete records", "/actions/delete-records", "topic", topic))
	}
	return append(links, link("Delete the topic", "/actions/delete-topic", "topic", topic))
}

// linkView is a link, such as a tab or a button. Current marks the link to the page that is shown.
type linkView struct {
	Title, Address string
	Current        bool
}

// address returns the URL of a path with the parameters in values, after some changes. A change is a name followed by its new
// value, and "" removes the parameter. For example, the changes "sort", "lag", "page", "" set sort=lag and remove page.
func address(path string, values url.Values, changes ...string) string {
	q := url.Values{}
	maps.Copy(q, values)
	for i := 0; i < len(changes); i += 2 {
		q.Del(changes[i])
		if changes[i+1] != "" {
			q.Set(changes[i], changes[i+1])
		}
	}
	if len(q) == 0 {
		return path
	}
	return path + "?" + q.Encode()
}

// withoutParameters returns a copy of a URL's parameters that lacks the named ones.
func withoutParameters(values url.Values, names ...string) url.Values {
	rest := maps.Clone(values)
	for _, name := range names {
		rest.Del(name)
	}
	return rest
}
