package protocol

// RelayClientID is the client id with which a broker produces records itself: dead letters, and the records that a relay
// forwards. If the sender also has the permission ClusterAction, such a Produce request needs no ACL on the target topic, and
// counts against no quota. The requests that read these records back need no ACL either.
const RelayClientID = "__gracchus_relay"

// OversizeID marks a Produce request with [RelayClientID] whose batch may exceed max.message.bytes.
// Brokers use it for a record that another topic has accepted and that has no other place to go, such
// as a dead letter. The mark is sent in the field for the transactional id. The batch is not
// transactional, so Kafka ignores that field.
const OversizeID = "__gracchus_oversize"
