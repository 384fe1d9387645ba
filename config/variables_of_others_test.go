package config

import (
	"strings"
	"testing"
)

// In these tests, a line is the environment of one container, and spaces separate its variables.

// Compose files often give the broker the .env file of an application.
func TestHarmlessVariablesAreIgnored(t *testing.T) {
	for _, env := range []string{
		// names of topics and groups
		"KAFKA_TOPIC_USER_EVENTS=user-events",
		"KAFKA_TOPIC_USER_EVENTS=signups KAFKA_TOPIC_USER_EVENTS_PARTITIONS=3",
		"KAFKA_AUTH_TOPIC=auth.events KAFKA_TOPIC_PASSWORD_RESET=mails KAFKA_RAW_DATA_TOPICS=a,b KAFKA_SECURITY_EVENTS=alerts",
		"KAFKA_USER_GROUP_ID=accounts KAFKA_AUTH_CLIENT_ID=gateway KAFKA_USER_DLQ=failed",
		"KAFKA_TOPIC_CLEANUP=cleanup-jobs KAFKA_TOPIC_ACL_CHANGES=acl.changes",

		// other programs
		"KAFKA_UI_USERNAME=admin KAFKA_UI_PASSWORD=a KAFKA_CLUSTERS_0_PROPERTIES_SECURITY_PROTOCOL=SSL",
		"KAFKA_CONSUMER_GROUP_USERS=a KAFKA_PRODUCER_FLUSH_TIMEOUT=5 KAFKA_STREAMS_STATE_DIR=/state KAFKA_CONNECT_REPLICATION_FACTOR=3",

		// what the broker does anyway
		"KAFKA_CLEANUP_POLICY=delete KAFKA_RETENTION_MS=604800000 KAFKA_RETENTION_HOURS=168",
		"KAFKA_CFG_CLEANUP_POLICY=delete KAFKA_TOPIC_CLEANUP_POLICY=delete KAFKA_DEFAULT_MIN_INSYNC_REPLICAS=1",
		"KAFKA_CLEANUP_POLICY=compact KAFKA_LOG_CLEANUP_POLICY=compact",
		"KAFKA_TOPIC_RETENTION_MS=3600000 KAFKA_LOG_RETENTION_HOURS=1",
		"KAFKA_REPLICATION_FACTOR=3 KAFKA_DEFAULT_REPLICATION_FACTOR=3",

		// typos that put nothing at risk
		"KAFKA_LOG_RETENSION_HOURS=168 KAFKA_DELETE_TOPICS_ENABLE=true KAFKA_LISTENER=PLAINTEXT://:9092 KAFKA_NUM_PARTITION=3",

		// security that is off
		"KAFKA_SSL=false KAFKA_USE_TLS=0 KAFKA_AUTH_ENABLED=no",
		"KAFKA_SSL_ENABLED=FALSE KAFKA_SSL_CA_PATH=./ca.pem KAFKA_SSL_REJECT_UNAUTHORIZED=true",
		"KAFKA_SASL_ENABLED=false KAFKA_SASL_MECHANISM=plain KAFKA_USERNAME=a KAFKA_PASSWORD=b",
		"KAFKA_SECURITY_PROTOCOL=PLAINTEXT KAFKA_SASL_MECHANISM=PLAIN KAFKA_SSL_CAFILE=/ca.pem",
	} {
		if _, _, _, err := (image{env: strings.ReplaceAll(env, " ", "\n")}).load(t); err != nil {
			t.Errorf("%s\n%v", env, err)
		}
	}
}

func TestVariablesOfOthersBesideBitnamisFile(t *testing.T) {
	file := map[string]string{"/opt/bitnami/kafka/config/server.properties": "num.partitions=2"}
	image{env: "KAFKA_CFG_NUM_PARTITIONS=2\nKAFKA_TOPIC_RAW_DATA=raw\nKAFKA_CLEANUP_POLICY=delete", files: file}.mustLoad(t)
	_, _, _, err := image{env: "KAFKA_CFG_CLEANUP_POLICY=compact", files: file}.load(t)
	if err == nil || !strings.Contains(err.Error(), "KAFKA_CFG_CLEANUP_POLICY") {
		t.Errorf("error %v", err)
	}
}

// The first variable of each line must stop the start.
func TestMisplacedSettingsStopTheStart(t *testing.T) {
	const withTLS = " KAFKA_LISTENERS=PLAINTEXT://:1,SSL://:2 KAFKA_SSL_KEYSTORE_LOCATION=/kafka.jks KAFKA_SSL_KEYSTORE_PASSWORD=a"
	for _, env := range []string{
		// The broker would delete other records than the variable says, or keep fewer replicas.
		"KAFKA_CLEANUP_POLICY=compact",
		"KAFKA_CLEANUP_POLICY=delete KAFKA_LOG_CLEANUP_POLICY=compact",
		"KAFKA_RETENTION_MS=604800000 KAFKA_LOG_RETENTION_HOURS=1",
		"KAFKA_DELETE_RETENTION_MS=604800000",
		"KAFKA_LOG_RETENTION_DAYS=168",
		"KAFKA_REPLICATION_FACTOR=3",

		// The typo hides the word about security or data, or the name has none.
		"KAFKA_AUTORIZER_CLASS_NAME=kafka.security.authorizer.AclAuthorizer",
		"KAFKA_LOG_RETENSION_HOURS=-1",
		"KAFKA_CFG_LOG_RETNETION_MS=-1",
		"KAFKA_LOG_DRIS=/mnt/kafka",
		"KAFKA_DEFAULT_REPLICATON_FACTOR=3",
		"KAFKA_DELETE_TOPICS_ENABLE=false",
		"KAFKA_ZOOKEPER_CONNECT=zookeeper:2181",
		"KAFKA_LISTENER=SASL_SSL://:9092",

		// These are settings of topics, and no names.
		"KAFKA_TOPIC_CLEANUP_POLICY=compact",
		"KAFKA_TOPIC_RETENTION=forever",
		"KAFKA_TOPIC_USER_EVENTS_RETENTION_MS=-1",
		"KAFKA_OFFSETS_TOPIC_REPLICATION=3",
		"KAFKA_TOPIC_DATA=/mnt/topics",
		"KAFKA_TOPIC_AUTH_ENABLED=true",
		"KAFKA_TOPIC_SECURITY=SASL_SSL",
		"KAFKA_TOPIC_ACLS=alice",
		"KAFKA_GROUP_SUPER_USERS=alice",

		// Somebody may count on a protection that is missing.
		"KAFKA_PASSWORD=a",
		"KAFKA_PASSWORD=a KAFKA_SSL_ENABLED=false",
		"KAFKA_SASL_MECHANISM=PLAIN",
		"KAFKA_SSL_ENABLED=true",
		"KAFKA_SSL_ENABLED=true KAFKA_SECURITY_PROTOCOL=PLAINTEXT",
		"KAFKA_AUTH_DISABLED=false",
		"KAFKA_TLS_CLIENT_AUTHENTICATION=required KAFKA_TLS_ENABLED=false" + withTLS,
	} {
		variable, _, _ := strings.Cut(env, "=")
		_, _, _, err := image{env: strings.ReplaceAll(env, " ", "\n")}.load(t)
		if err == nil || !strings.Contains(err.Error(), variable) || !strings.Contains(err.Error(), "seems to concern security or data") {
			t.Errorf("%s\nerror %v", env, err)
		}
	}
}

// Podman takes the byte order mark of an environment file for a part of the first name.
func TestFirstVariableAfterByteOrderMark(t *testing.T) {
	s, _, _, err := image{env: "\ufeffKAFKA_AUTO_CREATE_TOPICS_ENABLE=false"}.load(t)
	if err != nil || s.Topics.AutoCreate {
		t.Errorf("the variable has no effect (error %v)", err)
	}
}
