// Package accessstatus has the reports that let a client check, before it changes ACLs or users,
// whether the change would lock out itself or the brokers. A request must name only one of them.
package accessstatus

const (
	ClientName = "gracchus.access.client" // a [Client]; needs no permission
	PolicyName = "gracchus.access.policy" // a [Policy]; needs DESCRIBE_CONFIGS or ALTER on the cluster
	BrokerName = "gracchus.access.broker" // a [Broker]; needs the same permissions as PolicyName
)

// Client is the sender of a request, as ACLs name it.
type Client struct {
	Principal string `json:"principal"`
	Host      string `json:"host"`
}

// Policy has the settings of a broker's authorizer, which Kafka's own requests do not reveal.
type Policy struct {
	SuperUsers    []string `json:"superUsers,omitempty"`
	AllowUnlisted bool     `json:"allowUnlisted,omitempty"` // allow.everyone.if.no.acl.found
	Sender        Client   `json:"sender"`                  // the client that has asked for this report
}

// Broker says under which identities a broker connects to the other brokers.
type Broker struct {
	// Logins has an entry for each listener on which the broker connects to other brokers. It is
	// empty if the broker could not find out.
	Logins []Login `json:"logins,omitempty"`
	// Tiered means that the broker has tiered storage. Its logins then also need to read and write the
	// internal topic of tiered storage.
	Tiered bool `json:"tiered,omitempty"`
}

// Login is the identity that a broker has as a client of another broker.
type Login struct {
	Client
	Mechanism string `json:"mechanism,omitempty"` // "" without SASL
}
