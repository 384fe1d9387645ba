// Package config holds the settings of a broker and of its topics. One table has the names, types,
// units, defaults and rules of Kafka 3.9's properties. The code for the file server.properties, for DescribeConfigs and for
// AlterConfigs all uses that table.
//
// [Load] reads a properties file, applies overrides to it, and returns [Settings]. Its error names the
// property, the value given and what is accepted.
//
// A setting can have a value in several layers, as in Kafka. The first of these that exists applies: the topic's
// own value, this broker's dynamic value, the cluster-wide dynamic default, the file, the built-in
// default.
//
// [Broker] and [Topic] are immutable snapshots of the values that apply. Keep a snapshot for one operation, and
// get a new one for the next, which then sees dynamic changes.
//
// The overrides of a topic are its own values. Most properties of an open listener are frozen: a new value is stored, but the old one
// stays in effect until the listener is opened again.
//
// Other programs can rely on the names that the examples here and in package broker show: [Parse], [Settings.Broker],
// [Settings.Topic], [Listener.Address], and the fields Report.Unknown, Broker.Topics, Topics.NumPartitions and Topic.RetentionMS.
// All other names may change in any release.
//
// In the code, given has the properties as the user has written them, and v has the parsed values of all known properties, with their
// defaults. brokerTable and topicTable describe the known properties. java has the options that Kafka's Java process would get, as from
// KAFKA_OPTS. The type layers holds a broker's layers: static (the file), cluster and broker. Its field effective is their merger, and
// current is the Broker that is built from that.
package config
