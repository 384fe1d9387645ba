// Package web serves the broker's HTTP port: metrics for Prometheus, the health of the broker, and the
// console for people.
//
// The port is open before the broker has read its logs, so that others can see what it is doing. Plain
// HTTP and HTTPS share the port: the first byte of a connection tells them apart. Other machines need
// HTTPS for the console, and not for the other paths (access.go).
//
// Web pages of other sites can make a browser send requests to this port, although the network does not
// let their authors do it. So requests with a foreign Host or Origin are refused (hosts.go).
package web
