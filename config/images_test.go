package config

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// image is a container for one of the images that ours replaces.
type image struct {
	env     string            // variables, one a line. ⏎ is a line end in a value, and ROOT the root folder.
	files   map[string]string // by path
	volumes []string
}

// load returns the settings and the root folder.
func (i image) load(t *testing.T) (*Broker, Report, string, error) {
	t.Helper()
	root := t.TempDir()
	files := map[string]string{"/proc/self/mountinfo": "1 0 0:1 / / rw - overlay overlay rw\n"}
	maps.Copy(files, i.files)
	for _, volume := range append(i.volumes, "/var/lib/kafka/data") {
		files["/proc/self/mountinfo"] += fmt.Sprintf("2 1 8:1 /volume %s rw - ext4 /dev/sda1 rw\n", volume)
	}
	for path, content := range files {
		if err := os.MkdirAll(filepath.Dir(root+path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(root+path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	environ := strings.Split(strings.ReplaceAll(i.env, "ROOT", root), "\n")
	for n := range environ {
		environ[n] = strings.ReplaceAll(environ[n], "⏎", "\n")
	}
	s, report, err := loadContainer(root, "", environ, nil)
	if err != nil {
		return nil, report, root, err
	}
	return s.Broker(), report, root, nil
}

func (i image) mustLoad(t *testing.T) (*Broker, Report, string) {
	t.Helper()
	b, report, root, err := i.load(t)
	if err != nil {
		t.Fatalf("%s\n%v", i.env, err)
	}
	return b, report, root
}

func expect[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s: got %#v, want %#v", what, got, want)
	}
}

const (
	bitnamiTLS = `KAFKA_CFG_LISTENERS=PLAINTEXT://:9092,SSL://:9093,SASL_SSL://:9094
KAFKA_CERTIFICATE_PASSWORD=secret
KAFKA_CLIENT_USERS=alice
KAFKA_CLIENT_PASSWORDS=a
`
	bitnamiSASL = `KAFKA_CFG_LISTENERS=INTERNAL://:9092,CLIENT://:9093
KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=INTERNAL:SASL_PLAINTEXT,CLIENT:SASL_PLAINTEXT
KAFKA_CFG_INTER_BROKER_LISTENER_NAME=INTERNAL
KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL=PLAIN
`
	bitnamiZooKeeper = "KAFKA_CFG_ZOOKEEPER_CONNECT=zookeeper:2181\n"
	certs            = "/bitnami/kafka/config/certs/"
	meta             = "version=0\nbroker.id=1001\n"
)

var bitnamiStores = map[string]string{certs + "kafka.keystore.jks": "", certs + "kafka.truststore.jks": ""}

func TestBitnamiTLS(t *testing.T) {
	for more, want := range map[string][2]string{ // for the listeners SSL and SASL_SSL
		"":                               {"required", "none"},
		"KAFKA_TLS_CLIENT_AUTH=required": {"required", "required"},
		"KAFKA_TLS_CLIENT_AUTH=none":     {"none", "none"},
		"KAFKA_CFG_SSL_CLIENT_AUTH=none": {"none", "none"},
		"KAFKA_TLS_CLIENT_AUTH=required\nKAFKA_TLS_SASL_SSL_CLIENT_AUTH=none": {"required", "none"},
		"KAFKA_TLS_CLIENT_AUTH=none\nKAFKA_TLS_SSL_CLIENT_AUTH=required":      {"required", "none"},
		"KAFKA_CFG_LISTENER_NAME_SASL_SSL_SSL_CLIENT_AUTH=requested":          {"required", "requested"},
	} {
		b, report, root := image{env: bitnamiTLS + more, files: bitnamiStores}.mustLoad(t)
		expect(t, more, [2]string{b.TLS["SSL"].ClientAuth, b.TLS["SASL_SSL"].ClientAuth}, want)
		expect(t, "key store", b.TLS["SSL"].KeyStore, Store{Properties: "ssl.keystore", Type: "JKS", Location: root + certs + "kafka.keystore.jks", Password: "secret", KeyPassword: "secret"})
		expect(t, "trust store", b.TLS["SSL"].TrustStore, Store{Properties: "ssl.truststore", Type: "JKS", Location: root + certs + "kafka.truststore.jks", Password: "secret"})
		expect(t, "complaints", slices.Concat(report.Unknown, report.Ignored, report.Warnings), nil)
	}
	const other = "/opt/bitnami/kafka/config/certs/"
	b, _, root := image{env: bitnamiTLS + "KAFKA_TLS_TYPE=PEM\nKAFKA_TLS_TRUSTSTORE_FILE=ROOT/ca.pem",
		files: map[string]string{other + "kafka.keystore.pem": "a\nb\n", other + "kafka.keystore.key": "c\n", "/ca.pem": ""}}.mustLoad(t)
	expect(t, "key store", b.TLS["SSL"].KeyStore, Store{Properties: "ssl.keystore", Type: "PEM", Certificates: "a\nb", Key: "c", KeyPassword: "secret"})
	expect(t, "trust store", b.TLS["SSL"].TrustStore, Store{Properties: "ssl.truststore", Type: "PEM", Location: root + "/ca.pem"})
}

func TestBitnamiUsers(t *testing.T) {
	options := func(b *Broker, listener string) map[string]string {
		m, _ := b.SASL[listener].Mechanism("PLAIN")
		return m.Logins[0].Options
	}
	b, report, _ := image{
		env:   bitnamiSASL + "KAFKA_CLIENT_USERS=alice, bob@x\nKAFKA_CLIENT_PASSWORDS_FILE=ROOT/passwords\nKAFKA_INTER_BROKER_USER=broker\nKAFKA_INTER_BROKER_PASSWORD=b, c",
		files: map[string]string{"/passwords": "a=%+;b\"b\n"},
	}.mustLoad(t)
	expect(t, "CLIENT", options(b, "CLIENT"), map[string]string{"user_alice": "a=%+", "user_bob@x": `b"b`})
	expect(t, "INTERNAL", options(b, "INTERNAL"), map[string]string{"user_alice": "a=%+", "user_bob@x": `b"b`, "user_broker": "b, c", "username": "broker", "password": "b, c"})
	expect(t, "SCRAM", b.SCRAMUsers, map[string]Secret{"alice": "a=%+", "bob@x": `b"b`})
	expect(t, "mechanisms", len(b.SASL["CLIENT"].Mechanisms), 3)
	expect(t, "warnings", report.Warnings, nil)

	b, report, _ = image{env: bitnamiSASL}.mustLoad(t)
	expect(t, "the default user", options(b, "CLIENT"), map[string]string{"user_user": "bitnami"})
	expect(t, "warning", strings.Contains(strings.Join(report.Warnings, ""), "default password"), true)

	b, _, _ = image{env: strings.Replace(bitnamiSASL, "=PLAIN\n", "=SCRAM-SHA-512\n", 1) + "KAFKA_BROKER_USER=user\nKAFKA_BROKER_PASSWORD=own"}.mustLoad(t)
	expect(t, "the default user with another password", b.SCRAMUsers, map[string]Secret{"user": "own"})

	// With login modules of the operator, there is no default user.
	const module = `org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="b" user_a="b";`
	b, _, _ = image{env: bitnamiSASL, files: map[string]string{"/opt/bitnami/kafka/config/kafka_jaas.conf": "KafkaServer { " + module + " };"}}.mustLoad(t)
	expect(t, "with a JAAS file", options(b, "CLIENT")["user_a"]+fmt.Sprint(len(b.SCRAMUsers)), "b0")
	b, _, _ = image{env: bitnamiSASL + "KAFKA_CFG_LISTENER_NAME_INTERNAL_PLAIN_SASL_JAAS_CONFIG=" + module}.mustLoad(t)
	expect(t, "with a property", len(options(b, "CLIENT"))+len(b.SCRAMUsers), 0)
}

func TestBitnamiZooKeeper(t *testing.T) {
	b, report, root := image{
		env: bitnamiZooKeeper + `KAFKA_ZOOKEEPER_PROTOCOL=SASL_SSL
KAFKA_ZOOKEEPER_USER=kafka
KAFKA_ZOOKEEPER_PASSWORD=secret
KAFKA_ZOOKEEPER_TLS_TYPE=PEM
KAFKA_ZOOKEEPER_TLS_VERIFY_HOSTNAME=no`,
		files: map[string]string{certs + "zookeeper.truststore.pem": "", certs + "zookeeper.keystore.pem": "chain", certs + "zookeeper.keystore.key": "key"},
	}.mustLoad(t)
	z := b.ZooKeeper
	if z.Login == nil || z.TLS == nil {
		t.Fatalf("got %+v, want authentication and TLS", z)
	}
	expect(t, "user", z.Login.User+" "+string(z.Login.Password), "kafka secret")
	expect(t, "TLS", fmt.Sprint(z.TLS.TrustStore.Location, " ", string(z.TLS.KeyStore.Key), " ", z.TLS.CheckHostname), root+certs+"zookeeper.truststore.pem key false")
	expect(t, "unknown", report.Unknown, nil)
}

func TestDefaultsOfTheImages(t *testing.T) {
	const data = "/var/lib/kafka/data"
	for name, c := range map[string]struct {
		image
		want string // the id, the directory, listeners, advertised listeners, replicas of offsets
	}{
		"Confluent without an id": {image{env: "KAFKA_ZOOKEEPER_CONNECT=z:1\nKAFKA_ADVERTISED_LISTENERS=PLAINTEXT://k:1\nKAFKA_LOG_DIRS=\nKAFKA_BROKER_ID="}, "-1 " + data + " :1 k:1 3"},
		"an id in the directory":  {image{files: map[string]string{data + "/meta.properties": meta}}, "-1 " + data + " :9092 localhost:9092 1"},
		"a generated id in a variable": {image{env: "KAFKA_BROKER_ID=1001", files: map[string]string{data + "/meta.properties": meta}},
			"1001 " + data + " :9092 localhost:9092 1"},
		"a large id for KRaft":       {image{env: "KAFKA_PROCESS_ROLES=broker\nKAFKA_NODE_ID=2000"}, "2000 " + data + " :9092 localhost:9092 1"},
		"Bitnami":                    {image{env: bitnamiZooKeeper, volumes: []string{"/bitnami"}}, "-1 /bitnami/kafka/data :9092 :9092 1"},
		"Bitnami's volume alone":     {image{volumes: []string{"/bitnami/kafka"}}, "1 /bitnami/kafka/data :9092 localhost:9092 1"},
		"Bitnami with another port":  {image{env: bitnamiZooKeeper + "KAFKA_CFG_ADVERTISED_LISTENERS=PLAINTEXT://localhost:29092"}, "-1 " + data + " :9092 localhost:29092 1"},
		"Bitnami's old names":        {image{env: "KAFKA_LOGS_DIRS=/a\nKAFKA_BROKER_ID_COMMAND=echo $((3+4))"}, "7 /a :9092 localhost:9092 1"},
		"Bitnami's flags":            {image{env: "KAFKA_EXTRA_FLAGS=--override=log.dirs=/a"}, "1 /a :9092 localhost:9092 1"},
		"a volume for settings only": {image{volumes: []string{"/bitnami/kafka/config"}}, "1 " + data + " :9092 localhost:9092 1"},
		"data in the default folder": {image{volumes: []string{"/bitnami"}, files: map[string]string{data + "/meta.properties": meta}}, "-1 " + data + " :9092 localhost:9092 1"},
		"Bitnami's file": {image{env: bitnamiZooKeeper, files: map[string]string{"/bitnami/kafka/config/server.properties": "log.dirs=/a\nbroker.id=4\nzookeeper.connect=zookeeper:2181"}},
			"4 /a :9092 :9092 3"},
		"Apache": {image{volumes: []string{"/tmp/kraft-combined-logs"}}, "1 /tmp/kraft-combined-logs :9092 localhost:9092 1"},
		"wurstmeister": {image{env: "KAFKA_ZOOKEEPER_CONNECT=z:1\nHOSTNAME=new\nHOSTNAME_COMMAND=echo h\nKAFKA_ADVERTISED_PORT=7", volumes: []string{"/kafka"},
			files: map[string]string{"/kafka/kafka-logs-old/meta.properties": meta}}, "-1 /kafka/kafka-logs-old :9092 h:7 1"},
		"wurstmeister with listeners": {image{env: "KAFKA_LISTENERS=PLAINTEXT://:1\nKAFKA_ADVERTISED_HOST_NAME=h"}, "1 " + data + " :1 h:9092 1"},
		"other files in /kafka":       {image{volumes: []string{"/kafka"}, files: map[string]string{"/kafka/key.jks": ""}}, "1 " + data + " :9092 localhost:9092 1"},
	} {
		b, report, root, err := c.load(t)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		o := outcomeOf(b)
		got := fmt.Sprint(o.ID, " ", strings.TrimPrefix(o.Dir, root), " ", o.Listeners, " ", o.Advertised, " ", b.Offsets.ReplicationFactor)
		expect(t, name, strings.ReplaceAll(got, "PLAINTEXT://", ""), c.want)
		expect(t, name+", unknown", report.Unknown, nil)
	}
}

// A variable about security or data is obeyed, or it stops the start.
func TestVariablesThatStopTheStart(t *testing.T) {
	both := map[string]string{"/bitnami/kafka/data/meta.properties": meta, "/var/lib/kafka/data/meta.properties": meta}
	file := map[string]string{"/opt/bitnami/kafka/config/server.properties": "log.dirs=/a"}
	for says, i := range map[string]image{
		"no listener uses TLS":                      {env: "KAFKA_TLS_CLIENT_AUTH=required"},
		"it takes required, requested, none":        {env: bitnamiTLS + "KAFKA_TLS_CLIENT_AUTH=yes", files: bitnamiStores},
		"contradict each other":                     {env: bitnamiTLS + "KAFKA_TLS_CLIENT_AUTH=required\nKAFKA_CFG_SSL_CLIENT_AUTH=none", files: bitnamiStores},
		"there is no listener OUT":                  {env: bitnamiTLS + "KAFKA_TLS_OUT_CLIENT_AUTH=required", files: bitnamiStores},
		"has no key store":                          {env: bitnamiTLS},
		"has no trust store":                        {env: bitnamiTLS, files: map[string]string{certs + "kafka.keystore.jks": ""}},
		"no listener uses SASL":                     {env: "KAFKA_CLIENT_USERS=a\nKAFKA_CLIENT_PASSWORDS=b"},
		"has 2 users":                               {env: bitnamiSASL + "KAFKA_CLIENT_USERS=a,b\nKAFKA_CLIENT_PASSWORDS=c"},
		"KAFKA_CLIENT_PASSWORDS_FILE: cannot read":  {env: bitnamiSASL + "KAFKA_CLIENT_PASSWORDS_FILE=ROOT/none"},
		"ALLOW_PLAINTEXT_LISTENER forbids":          {env: "ALLOW_PLAINTEXT_LISTENER=no"},
		"for a ZooKeeper of your own":               {env: "KAFKA_ZOOKEEPER_PROTOCOL=SSL"},
		"needs KAFKA_ZOOKEEPER_USER":                {env: bitnamiZooKeeper + "KAFKA_ZOOKEEPER_PROTOCOL=SASL"},
		"no trust store for ZooKeeper":              {env: bitnamiZooKeeper + "KAFKA_ZOOKEEPER_PROTOCOL=SSL"},
		"KAFKA_TLS_CLIENT_AUTHENTICATION: Gracchus": {env: "KAFKA_TLS_CLIENT_AUTHENTICATION=required"},
		"KAFKA_LOG_RETENTION_DAYS: Gracchus":        {env: "KAFKA_LOG_RETENTION_DAYS=365"},
		"KAFKA_DATA_DIR: Gracchus":                  {env: "KAFKA_DATA_DIR=/data"},
		"KAFKA_SECURITY_PROTOCOL: Gracchus":         {env: "KAFKA_SECURITY_PROTOCOL=SSL"},
		"is for the listener EXTRNAL":               {env: "KAFKA_LISTENER_NAME_EXTRNAL_SSL_CLIENT_AUTH=required"},
		"KAFKA_LOG_DIRS has several lines":          {env: "KAFKA_LOG_DIRS=/a,⏎/b"},
		"set KAFKA_LOG_DIRS to the one":             {files: both},
		"KAFKA_LOG_DIR names a new directory":       {env: "KAFKA_LOG_DIR=ROOT/new", files: map[string]string{"/var/lib/kafka/data/meta.properties": meta}},
		"KAFKA_CFG_LOG_DIRS differs":                {env: "KAFKA_CFG_LOG_DIRS=/b", files: file},
		"KAFKA_CFG_LOG_RETENTION_HOURS differs":     {env: "KAFKA_CFG_LOG_RETENTION_HOURS=1", files: file},
		"has not run yet":                           {env: bitnamiZooKeeper, files: map[string]string{"/docker-entrypoint-initdb.d/a.sh": ""}},
		"CUSTOM_INIT_SCRIPT":                        {env: "CUSTOM_INIT_SCRIPT=true"},
		"KAFKA_NODE_ID_COMMAND has failed":          {env: "KAFKA_NODE_ID_COMMAND=exit 1"},
		"at most reserved.broker.max.id":            {env: "KAFKA_BROKER_ID=1002", files: map[string]string{"/var/lib/kafka/data/meta.properties": meta}},
		"the controllers use SSL": {env: "KAFKA_PROCESS_ROLES=controller\nKAFKA_LISTENERS=C://:9093\nKAFKA_CONTROLLER_LISTENER_NAMES=C\n" +
			"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=C:SSL"},
	} {
		if _, _, _, err := i.load(t); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%s\nerror %v, want %q", i.env, err, says)
		}
	}
	image{env: `KAFKA_CONFLUENT_LICENSE_TOPIC_REPLICATION_FACTOR=3
KAFKA_SHARE_COORDINATOR_STATE_TOPIC_MIN_ISR=1
KAFKA_ZOOKEEPER_SASL_ENABLED=false
KAFKA_SECURITY_PROTOCOL=PLAINTEXT
KAFKA_SSL_SERVICE_HOST=10.0.0.1
KAFKA_SSL_PORT_9093_TCP_ADDR=10.0.0.1
KAFKA_CONTROLLER_PASSWORD=unused
KAFKA_COLOUR=red`}.mustLoad(t)
}

// The images write name=value to a file in UTF-8, and Kafka reads that file as Java does.
func TestValuesGoThroughAPropertiesFile(t *testing.T) {
	const plain = "org.apache.kafka.common.security.plain.PlainLoginModule required"
	b, report, root := image{
		env: `KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://k:1,\⏎  SASL_SSL://k:2⏎
KAFKA_SASL_ENABLED_MECHANISMS=PLAIN,SCRAM-SHA-256
KAFKA_LISTENER_NAME_SASL__SSL_PLAIN_SASL_JAAS_CONFIG=` + plain + ` \⏎  user_a="x\\\\y" \⏎  user_b="\u00e9";⏎
KAFKA_LISTENER_NAME_SASL_SSL_SCRAM_SHA_256_SASL_JAAS_CONFIG=org.apache.kafka.common.security.scram.ScramLoginModule⏎required;
KAFKA_SSL_KEYSTORE_LOCATION=/loses
KAFKA_SSL_KEYSTORE_FILENAME=kafka.jks
KAFKA_SSL_KEYSTORE_CREDENTIALS=credentials
KAFKA_SSL_KEY_CREDENTIALS=empty
KAFKA_SSL_TRUSTSTORE_TYPE=PEM
KAFKA_SSL_TRUSTSTORE_CERTIFICATES=-----BEGIN X-----⏎AA==⏎-----END X-----
KAFKA_BROKER_RACK=é⏎num.partitions=5⏎rest
KAFKA_AUTHORIZER_CLASS_NAME=org.apache.kafka.metadata.authorizer.StandardAuthorizer
KAFKA_CONTROLLER_SOCKET_TIMEOUT_MS=1
KAFKA_CONTROLLER_QUOTA_WINDOW_NUM=3`,
		files: map[string]string{"/etc/kafka/secrets/credentials": `a\\b` + "\n", "/etc/kafka/secrets/empty": ""},
	}.mustLoad(t)
	expect(t, "listeners", outcomeOf(b).Listeners, "PLAINTEXT://:1,SASL_SSL://:2")
	expect(t, "users", b.SASL["SASL_SSL"].Mechanisms[0].Logins[0].Options, map[string]string{"user_a": `x\y`, "user_b": "é"})
	expect(t, "key store", b.TLS["SASL_SSL"].KeyStore, Store{Properties: "ssl.keystore", Type: "JKS", Location: root + "/etc/kafka/secrets/kafka.jks", Password: `a\b`})
	expect(t, "certificates", string(b.TLS["SASL_SSL"].TrustStore.Certificates), "-----BEGIN X-----\nAA==\n-----END X-----")
	expect(t, "rack and partitions", fmt.Sprint(b.Rack, b.Topics.NumPartitions), "Ã©5")
	expect(t, "warnings about the rack", len(report.Warnings), 2)
	expect(t, "authorizer", b.Authorizer.Enabled, true)
	expect(t, "settings of the controller", fmt.Sprint(b.Quotas.ControllerSamples, report.Ignored, report.Notes), "3 [controller.socket.timeout.ms] []")
}

func TestTopicsOfWurstmeistersImage(t *testing.T) {
	for env, want := range map[string]string{
		"=a:1:3,b:1:1:compact":                 "[{a 1 3} {b 1 1}] map[b:map[cleanup.policy:compact]]",
		"= a:1:1,⏎ b: 2:1:, a:5:1,⏎":           "[{a 1 1} {b 2 1}] map[]",
		`="a:1:1:delete:unread"`:               "[{a 1 1}] map[a:map[cleanup.policy:delete]]",
		"=a:1:1 --config retention.ms=5":       "[{a 1 1}] map[a:map[retention.ms:5]]",
		"=a --config=retention.ms=5":           "[{a -1 -1}] map[a:map[retention.ms:5]]",
		"=a:1:1:compact --config=segment.ms=9": "[{a 1 1}] map[a:map[cleanup.policy:compact segment.ms:9]]",
		"=":                                    "[] map[]",
		"=a:1:1:compact,delete;b:2:1\nKAFKA_CREATE_TOPICS_SEPARATOR=;": "[{a 1 1} {b 2 1}] map[a:map[cleanup.policy:compact,delete]]",
		"=one:1:1⏎b:2:1⏎\nKAFKA_CREATE_TOPICS_SEPARATOR=$'⏎'":          "[{one 1 1} {b 2 1}] map[]",
		"=one:1:1⏎b:2:1\nKAFKA_CREATE_TOPICS_SEPARATOR=$'\\n'":         "[{one 1 1} {b 2 1}] map[]",
	} {
		b, report, _ := image{env: "KAFKA_CREATE_TOPICS" + env}.mustLoad(t)
		expect(t, env, fmt.Sprint(b.Topics.Create, b.NewTopicConfigs), want)
		expect(t, "unknown", report.Unknown, nil)
	}
	for _, wrong := range []string{"a:1:1:compress", "a:1:1 --if-exists", "a:x:1"} {
		if _, _, _, err := (image{env: "KAFKA_CREATE_TOPICS=" + wrong}).load(t); err == nil {
			t.Errorf("%s is accepted", wrong)
		}
	}
}
