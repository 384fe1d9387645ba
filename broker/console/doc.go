// Package console is the web console: pages about the cluster for people.
//
// It is an ordinary client of the cluster, connected as the user who looks. So it can show nothing that
// this user could not ask for, and needs no rules of its own. If actions are on, it also changes
// the cluster as that user; see dialog.go, and dialog_kinds.go for the list. The only exceptions are the few [localSettings].
//
// What only one broker knows, such as its history, comes from that broker's reports (package report). So the
// consoles of all brokers show the same.
//
// Pages are written on the server and work without script. To add one, write a handler, a template beside it
// in a .templ file, and a line in routes.go. Then go generate makes Go code of the template. Text of users
// needs no care: templ escapes it, and writeVisible makes control characters visible. The function address
// writes it into links.
//
// The templates are not those of html/template, because these call methods by name. The linker would then
// have to keep every exported method of the whole program, which is 6 MB.
//
// Memory is bounded: by the number of requests at a time, by the number of sessions and open clients,
// by a budget for readings of the whole cluster (reading_memory.go), and because what was read is kept for a short time only (cached.go).
package console

//go:generate go -C ../../scripts/tools tool templ generate -path ../../broker/console
