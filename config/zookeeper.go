package config

import (
	"errors"
	"strconv"
	"strings"
)

// zooKeeperOf reads how the broker reaches ZooKeeper.
func zooKeeperOf(v values, given map[string]string, java JVM) (ZooKeeper, error) {
	z := ZooKeeper{
		EmbeddedListen: v.string("gracchus.zookeeper.listen"),
		SessionTimeout: v.millis("zookeeper.session.timeout.ms"),
		ConnectTimeout: v.millis("zookeeper.session.timeout.ms"),
		MaxInFlight:    int(v.int32("zookeeper.max.in.flight.requests")),
	}
	if _, isSet := v.lookup("zookeeper.connection.timeout.ms"); isSet {
		z.ConnectTimeout = v.millis("zookeeper.connection.timeout.ms")
	}
	var err error
	if z.MaxPacketBytes, err = maxPacketBytesOf(java); err != nil {
		return z, err
	}
	text, _ := v.lookup("zookeeper.connect")
	if text == "" {
		return z, errors.New(`zookeeper.connect is missing: give host:port of your ZooKeeper, or "embedded" to run one ` +
			`inside this broker (which starts a new cluster if its data directory is empty)`)
	}
	if text == embedded {
		z.Embedded = true
		return z, nil
	}
	withJava, err := withJavaProperties(v, given, java) // the TLS settings may also be options of the JVM
	if err != nil {
		return z, err
	}
	if z.TLS, err = zooKeeperTLSOf(withJava); err != nil {
		return z, err
	}
	err = z.setServers(text)
	return z, err
}

// setServers parses zookeeper.connect. It has host:port of each server, and then optionally the path of this cluster in ZooKeeper.
// As in ZooKeeper's own client, everything after the first slash is the path. So h1:2181/kafka,h2:2181/kafka means one server and the
// path /kafka,h2:2181/kafka. Some clusters have such a path.
func (z *ZooKeeper) setServers(text string) error {
	const property = "zookeeper.connect"
	servers, path, hasPath := strings.Cut(text, "/")
	if hasPath {
		z.Chroot = strings.TrimRight("/"+path, "/")
		if strings.Contains(z.Chroot, "//") {
			return wrongValue(property, text, "a path without empty names: host:port,host:port/path")
		}
	}
	for _, server := range splitNonEmpty(servers) {
		host, port, found := cutPort(server)
		if !found {
			port = "2181"
		}
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 || host == "" {
			return wrongValue(property, server, "host:port, comma-separated, then optionally /path")
		}
		z.Servers = append(z.Servers, host+":"+port)
	}
	if len(z.Servers) == 0 {
		return wrongValue(property, text, "host:port, comma-separated, then optionally /path")
	}
	return nil
}

// cutPort splits host:port, where the host may be an IPv6 address in brackets.
func cutPort(server string) (host, port string, found bool) {
	if colon := strings.LastIndex(server, ":"); colon >= 0 && !strings.HasSuffix(server, "]") {
		return server[:colon], server[colon+1:], true
	}
	return server, "", false
}
