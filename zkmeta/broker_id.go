package zkmeta

import (
	"errors"
	"fmt"
	"math"
	"net"
	"regexp"
	"strconv"
	"strings"
)

const (
	// BrokerIDsPath is the parent of the registrations of the live brokers.
	BrokerIDsPath = "/brokers/ids"
	// BrokerSequencePath is the node whose data version generates broker ids.
	BrokerSequencePath = "/brokers/seqid"
)

// registrationVersion is the version that Kafka writes with inter-broker protocol 2.7 and
// later.
const registrationVersion = 5

// BrokerRegistration is the content of the ephemeral node /brokers/ids/N.
type BrokerRegistration struct {
	ID        int32
	Endpoints []Endpoint
	Rack      string // "" if the broker has no rack, unless EmptyRack is set
	EmptyRack bool   // the broker is in a rack with the name ""
	// JMXPort is -1 if there is none. Kafka's reader requires the field.
	JMXPort     int32
	TimestampMS int64 // time of writing; not used by any reader
	// Features are the ranges of finalized features that the broker supports. Kafka's
	// brokers write none.
	Features map[string]FeatureRange
	// MetadataInParts is set if the broker accepts the states of all partitions in several UpdateMetadata requests, and not only
	// in one. It is Gracchus's own field, which Kafka ignores.
	MetadataInParts bool
	// LogsInDoubt is set if the broker has started with logs that may have lost records. Kafka ignores that field too.
	LogsInDoubt bool
}

// Endpoint is one address of a broker.
type Endpoint struct {
	Listener         string // upper case, unique within a broker
	SecurityProtocol string // PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL
	Host             string // a name or an IP address, without brackets
	Port             int32
}

// FeatureRange is a range of levels of one feature, both ends included.
type FeatureRange struct{ Min, Max int16 }

// BrokerIDPath returns the path of a broker's registration.
func BrokerIDPath(id int32) string { return BrokerIDsPath + "/" + strconv.Itoa(int(id)) }

// String returns the endpoint as it is written in the endpoints list:
// "LISTENER://host:port". An IPv6 address is in brackets.
func (e Endpoint) String() string {
	return e.Listener + "://" + net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port)))
}

// endpointHost matches the hosts that Kafka's reader accepts between :// and the last
// colon.
var endpointHost = regexp.MustCompile(`^[0-9a-zA-Z\-%._:]*$`)

func validSecurityProtocol(name string) bool {
	switch name {
	case "PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL":
		return true
	}
	return false
}

// validate rejects a registration that a Kafka broker could not read, because it would keep other brokers from starting.
func (r BrokerRegistration) validate() error {
	if r.ID < 0 {
		return fmt.Errorf("broker id %d is negative", r.ID)
	}
	if len(r.Endpoints) == 0 {
		return errors.New("no endpoint")
	}
	seen := map[string]bool{}
	for _, e := range r.Endpoints {
		switch {
		case e.Listener == "" || strings.ToUpper(e.Listener) != e.Listener || strings.ContainsAny(e.Listener, ":/, \t\r\n"):
			return fmt.Errorf("listener name %q must be upper case, without colon, slash, comma or space", e.Listener)
		case seen[e.Listener]:
			return fmt.Errorf("listener %s appears twice", e.Listener)
		case !validSecurityProtocol(e.SecurityProtocol):
			return fmt.Errorf("listener %s: unknown security protocol %q", e.Listener, e.SecurityProtocol)
		case e.Host == "" || !endpointHost.MatchString(e.Host):
			return fmt.Errorf("listener %s: host %q is not a host name or address", e.Listener, e.Host)
		case e.Port < 0 || e.Port > 65535:
			return fmt.Errorf("listener %s: port %d is out of range", e.Listener, e.Port)
		}
		seen[e.Listener] = true
	}
	return nil
}

// Encode returns the node's data in version 5.
func (r BrokerRegistration) Encode() ([]byte, error) {
	if err := r.validate(); err != nil {
		return nil, fmt.Errorf("registration of broker %d: %w", r.ID, err)
	}
	type featureRange struct {
		Min int16 `json:"min_version"`
		Max int16 `json:"max_version"`
	}
	node := struct {
		Version   int                     `json:"version"`
		Host      *string                 `json:"host"`
		Port      int32                   `json:"port"`
		JMXPort   int32                   `json:"jmx_port"`
		Timestamp string                  `json:"timestamp"`
		Endpoints []string                `json:"endpoints"`
		Protocols map[string]string       `json:"listener_security_protocol_map"`
		Rack      *string                 `json:"rack,omitempty"`
		Features  map[string]featureRange `json:"features"`
		InParts   bool                    `json:"gracchus_metadata_parts,omitempty"`
		InDoubt   bool                    `json:"gracchus_logs_in_doubt,omitempty"`
	}{
		Version:   registrationVersion,
		Port:      -1, // stays if there is no plaintext endpoint
		JMXPort:   r.JMXPort,
		Timestamp: strconv.FormatInt(r.TimestampMS, 10),
		Protocols: map[string]string{},
		Features:  map[string]featureRange{},
		InParts:   r.MetadataInParts,
		InDoubt:   r.LogsInDoubt,
	}
	if r.Rack != "" || r.EmptyRack {
		node.Rack = &r.Rack
	}
	for _, e := range r.Endpoints {
		// The fields host and port are for readers of version 1, which know only one address. They get the first plaintext one.
		if e.SecurityProtocol == "PLAINTEXT" && node.Host == nil {
			host := e.Host
			node.Host = &host
			node.Port = e.Port
		}
		node.Endpoints = append(node.Endpoints, e.String())
		node.Protocols[e.Listener] = e.SecurityProtocol
	}
	for name, f := range r.Features {
		node.Features[name] = featureRange(f)
	}
	return encodeJSON(node)
}

// DecodeBrokerRegistration reads the data of /brokers/ids/<id> in version 1 and later. It
// requires what Kafka's reader requires: version, jmx_port, and a security protocol for
// each endpoint. The error is a *MalformedError.
func DecodeBrokerRegistration(id int32, data []byte) (BrokerRegistration, error) {
	return decode(BrokerIDPath(id), data, func(r reader) BrokerRegistration {
		version := r.version(1, math.MaxInt32)
		b := BrokerRegistration{ID: id, TimestampMS: r.timestamp()}
		b.JMXPort = field[int32](r, "jmx_port")
		b.Rack = fieldOr(r, "rack", "")
		b.EmptyRack = b.Rack == "" && r.has("rack")
		b.Features = readFeatureRanges(r)
		b.MetadataInParts = fieldOr(r, "gracchus_metadata_parts", false)
		b.LogsInDoubt = fieldOr(r, "gracchus_logs_in_doubt", false)
		if version == 1 {
			b.Endpoints = []Endpoint{{
				Listener:         "PLAINTEXT",
				SecurityProtocol: "PLAINTEXT",
				Host:             field[string](r, "host"),
				Port:             field[int32](r, "port"),
			}}
		} else {
			b.Endpoints = readEndpoints(r)
		}
		return b
	})
}

func readEndpoints(r reader) (endpoints []Endpoint) {
	texts := field[[]string](r, "endpoints")
	protocols := fieldOr[map[string]string](r, "listener_security_protocol_map", nil)
	for _, text := range texts {
		e, err := parseEndpoint(text)
		r.fail(err)
		if protocols == nil {
			// Before version 4 the listener name was the security protocol.
			e.SecurityProtocol = e.Listener
		} else {
			e.SecurityProtocol = strings.ToUpper(protocols[e.Listener])
		}
		if !validSecurityProtocol(e.SecurityProtocol) {
			r.failf("no security protocol for listener %s", e.Listener)
		}
		endpoints = append(endpoints, e)
	}
	return endpoints
}

// parseEndpoint reads "NAME://host:port". The host may be empty. An IPv6 address may be
// with or without brackets.
func parseEndpoint(text string) (Endpoint, error) {
	bad := fmt.Errorf("endpoint %q is not of the form LISTENER://host:port", text)
	name, address, ok := strings.Cut(text, "://")
	colon := strings.LastIndexByte(address, ':')
	if !ok || colon < 0 {
		return Endpoint{}, bad
	}
	host := strings.TrimSuffix(strings.TrimPrefix(address[:colon], "["), "]")
	port, err := strconv.ParseInt(address[colon+1:], 10, 32)
	if err != nil || !endpointHost.MatchString(host) {
		return Endpoint{}, bad
	}
	return Endpoint{Listener: strings.ToUpper(name), Host: host, Port: int32(port)}, nil
}

func readFeatureRanges(r reader) map[string]FeatureRange {
	raw := fieldOr[map[string]map[string]int16](r, "features", nil)
	if len(raw) == 0 {
		return nil
	}
	features := make(map[string]FeatureRange, len(raw))
	for name, f := range raw {
		lowest, hasMin := f["min_version"]
		highest, hasMax := f["max_version"]
		if !hasMin || !hasMax {
			r.failf("feature %q needs min_version and max_version", name)
		}
		features[name] = FeatureRange{Min: lowest, Max: highest}
	}
	return features
}
