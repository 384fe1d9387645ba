// Package console is the web console: pages about the cluster for people.
//
// It is an ordinary client of the cluster, connected as the user who has opened the page. It can therefore show only what
// this user could ask for, and needs no access rules of its own. Only the few [localSettings] come directly from the broker.
//
// Some data exists on only one broker, such as the history of its metrics. The console asks that broker for it (package report),
// so the consoles of all brokers show the same.
//
// Pages are rendered on the server and work without JavaScript. To add one, write a handler, a template beside it
// in a .templ file, and a line in routes.go. Then run go generate, which turns the template into Go code. Text from users
// needs no escaping by hand: templ escapes it, and writeVisible makes control characters visible. To put such text into
// a link, use the function address.
//
// The package does not use html/template, because that calls methods by name. The linker would then
// have to keep every exported method of the whole program, which takes 6 MB.
//
// Memory is bounded by limits on concurrent requests, on sessions and on open clients. Pages that ask for all partitions or
// groups of the cluster also share a memory budget (reading_memory.go). Responses are cached only for a short time (cached.go).
//
// # Words
//
//   - A visitor is the person who has asked for a page. A stranger is a visitor on another host who has not logged in. Each login has
//     a session, with its own Kafka client and caches. All visitors without a login share one session.
//   - A handler gets a [request] r. r.client is the session's Kafka client, and r.admin is the same with kadm's interface.
//     r.ownBroker is the broker that serves the console.
//   - A type such as topicPage is what the template of the same name (topic_page.templ) shows. The frame surrounds the content of
//     every page: the title, the name of the cluster, and the menu. A section is an entry of the menu. An address is a URL.
//   - A sheet is a table. A [list] is the search text, the order and the page number of a long table. [choose] filters, sorts and
//     pages rows as the URL says; its last argument is the default order. An order with the field down is descending by default.
//   - A [problem] is an error with a text for the user. A diagnose.Problem is something else: a finding of the health checks.
//     A note is a sentence on a page, which usually says what could not be read. A number that could not be read is [unknown].
//   - A reading is one run of the function that fills a cache, such as that of all partitions or all groups.
//   - An action changes the cluster as the user, if actions are enabled (dialog_kinds.go lists them). It has up to three steps.
//     A [dialog] is its form. dialog.plan turns the input into a preview, the [plan]. plan.do makes the change once the user has
//     confirmed it, and plan.done is the page that follows. The action stops if dialog.state changes between two steps.
//     dialog.subject and plan.details go into the log. [offered] drops the links to actions that the visitor may not use.
//
// Each template has the directive go:noinline. templ turns it into a small function around a large closure. The compiler would
// inline that function, and compile the closure again for each caller.
//
// The packages group, share, relay and mirror define the words of streams groups, queues, relay topics and mirrors.
package console

//go:generate go -C ../scripts/tools tool templ generate -path ../../console
