package config

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/internal/testkit/traffic"
)

// These have name=value, separated by white space.
const (
	byURL    = "gracchus.remote.url=s3://logs/prod "
	byPlugin = "remote.log.storage.system.enable=true rsm.config.storage.backend.class=" + s3Backend + " rsm.config.storage.s3.bucket.name=logs "
	withKeys = "rsm.config.storage.aws.access.key.id=hunter2-id rsm.config.storage.aws.secret.access.key=hunter2 "
	withPair = "rsm.config.encryption.key.pair.id=a.1 rsm.config.encryption.key.pairs=a.1 " +
		"rsm.config.encryption.key.pairs.a.1.public.key.file=/pub rsm.config.encryption.key.pairs.a.1.private.key.file=/priv "
)

func loadRemote(t *testing.T, properties string) (*Settings, Report) {
	t.Helper()
	s, r, err := Load("", strings.Fields(properties))
	if err != nil {
		t.Fatalf("%s: %v", properties, err)
	}
	return s, r
}

func fieldsMap(properties string) map[string]string {
	m := map[string]string{}
	for field := range strings.FieldsSeq(properties) {
		name, value, _ := strings.Cut(field, "=")
		m[name] = value
	}
	return m
}

func TestRemoteOfPlugin(t *testing.T) {
	t.Setenv("REMOTE_TOKEN", "hunter2-token")
	const file = byPlugin + withKeys + withPair + `remote.log.storage.manager.class.name=` + aivenStorageClass + `
		config.providers=env config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
		rsm.config.storage.aws.session.token=${env:REMOTE_TOKEN} remote.log.storage.manager.class.path=/plugin/*
		rsm.config.storage.s3.region=eu-west-1 rsm.config.storage.s3.endpoint.url=http://127.0.0.1:9000
		rsm.config.storage.s3.path.style.access.enabled=FALSE rsm.config.storage.s3.storage.class=STANDARD_IA
		rsm.config.storage.s3.api.call.timeout=9000 rsm.config.storage.s3.api.call.attempt.timeout=3000
		rsm.config.chunk.size=1024 rsm.config.key.prefix=p- rsm.config.compression.enabled=true rsm.config.compression.heuristic.enabled=true
		rsm.config.encryption.enabled=true rsm.config.custom.metadata.fields.include=REMOTE_SIZE,OBJECT_KEY
		rsm.config.upload.rate.limit.bytes.per.second=2097152 rsm.config.fetch.chunk.cache.size=-1
		rlmm.config.remote.log.metadata.topic.replication.factor=2 rlmm.config.remote.log.metadata.common.client.ssl.key.password=hunter2
		remote.log.manager.thread.pool.size=4 remote.log.manager.copier.thread.pool.size=2 remote.log.manager.copy.max.bytes.per.second=7
		gracchus.remote.memory.bytes=33554432 gracchus.remote.upload.ms=60000`
	want := &remoteconfig.Config{
		Store: remoteconfig.Store{S3: remoteconfig.S3{
			Bucket: "logs", Region: "eu-west-1", Endpoint: "http://127.0.0.1:9000", PathStyle: new(false), StorageClass: "STANDARD_IA", PartBytes: 25 << 20,
			CallTimeout: 9 * time.Second, AttemptTimeout: 3 * time.Second, AccessKeyID: "hunter2-id", SecretAccessKey: "hunter2", SessionToken: "hunter2-token",
		}},
		Objects: remoteconfig.Objects{
			KeyPrefix: "p-", ChunkBytes: 1024, Compress: true, SkipCompressed: true, CustomFields: []string{"REMOTE_SIZE", "OBJECT_KEY"}, MaxCustomBytes: 128,
			KeyPairID: "a.1", KeyPairs: map[string]remoteconfig.KeyPair{"a.1": {PublicKeyFile: "/pub", PrivateKeyFile: "/priv"}}, UploadBytesPerSecond: 2 << 20,
		},
		Metadata:     remoteconfig.Metadata{Partitions: 50, Replicas: 2, RetentionMS: -1, Wait: 2 * time.Minute},
		TaskInterval: 30 * time.Second, Uploaders: 2, UploadersGiven: true, Expirers: 4, FetchWait: 500 * time.Millisecond, MemoryBytes: 32 << 20, UploadAfter: time.Minute,
		UploadQuota: remoteconfig.Quota{BytesPerSecond: 7},
		FetchQuota:  remoteconfig.Quota{BytesPerSecond: math.MaxInt64, Samples: 11, SampleTime: time.Second},
	}
	check := func(s *Settings, r Report) {
		t.Helper()
		if got := s.Broker().Remote; !reflect.DeepEqual(got, want) {
			t.Errorf("got  %+v\nwant %+v", got, want)
		}
		if len(r.Unknown)+len(r.Warnings) > 0 || len(r.Ignored) != 3 {
			t.Errorf("the report is %+v; want only the class path, the cache and the client's password as ignored", r)
		}
		shown := fmt.Sprintf("%+v %#v", r, s.Broker().Remote)
		for _, e := range s.DescribeBroker() {
			shown += e.Value + fmt.Sprint(slices.DeleteFunc(e.Synonyms, func(s Synonym) bool { return s.Null }))
		}
		if strings.Contains(shown, "hunter2") {
			t.Error("a secret is shown")
		}
	}
	check(loadRemote(t, file))
	// Both plugins may have the same prefix, and it may also be that of Kafka's own properties.
	check(loadRemote(t, strings.NewReplacer("rsm.config.", "remote.log.", "rlmm.config.", "remote.log.").Replace(file)+
		" remote.log.storage.manager.impl.prefix=remote.log. remote.log.metadata.manager.impl.prefix=remote.log."))

	environ := []string{"KAFKA_LOG_DIRS=" + t.TempDir()}
	for name, value := range fieldsMap(file) {
		environ = append(environ, "KAFKA_"+strings.ToUpper(strings.ReplaceAll(name, ".", "_"))+"="+value)
	}
	s, r, err := loadContainer(t.TempDir(), "", environ, nil)
	if err != nil {
		t.Fatal(err)
	}
	check(s, r)
}

func TestRemoteOfURL(t *testing.T) {
	for given, want := range map[string]string{
		"s3://logs":      "|logs|||",
		"S3://logs/":     "|logs|||",
		"s3://logs/a/b":  "|logs|a/b/||",
		"s3://logs/a/b/": "|logs|a/b/||",
		"s3://logs/a%20b?endpoint=http://[::1]:9000&region=auto":                    "|logs|a b/|http://[::1]:9000|auto",
		"s3://logs rsm.config.key.prefix=p- rsm.config.storage.s3.bucket.name=logs": "|logs|p-||",
		"s3://logs/a rsm.config.storage.s3.region=r " + withKeys:                    "|logs|a/||r",
		"file:///home/a@b/remote/":                                                  "/home/a@b/remote||||",
		"file:///data-remote log.dirs=/data":                                        "/data-remote||||",
	} {
		s, report := loadRemote(t, remoteURLProperty+"="+given)
		r := s.Broker().Remote
		if got := strings.Join([]string{r.Store.Folder, r.Store.S3.Bucket, r.Objects.KeyPrefix, r.Store.S3.Endpoint, r.Store.S3.Region}, "|"); got != want {
			t.Errorf("%s gives %s, want %s", given, got, want)
		}
		if r.Objects.ChunkBytes != 4<<20 || r.TaskInterval != 5*time.Second || r.Metadata.Partitions != 50 || r.UploadAfter != 0 || len(report.Ignored) > 0 {
			t.Errorf("%s gives %+v and %+v", given, r, report)
		}
	}
}

func TestRemoteErrors(t *testing.T) {
	const url, rsm = remoteURLProperty + "=", "rsm.config."
	dir := t.TempDir()
	if err := os.Symlink(filepath.Join(dir, "logs"), filepath.Join(dir, "link")); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ given, want string }{
		{url + "s3:/hunter2", "does not begin with s3://"},
		{url + "/var/remote", "does not begin with s3://"},
		{url + "s3://", "the name of a bucket"},
		{url + "s3://id:hunter2@logs", "must not have credentials"},
		{url + "s3://id:hunter2/x@logs", "must not have credentials"},
		{url + "s3://id:hunter2", "malformed"},
		{url + "s3://logs?secret=hunter2", "only the parameters"},
		{url + "s3://logs?endpoint=http://id:hunter2%40localhost", "endpoint takes"},
		{url + "s3://logs?endpoint=localhost:9000", "endpoint takes"},
		{url + "s3://logs?endpoint=", "endpoint takes"},
		{url + "s3://logs?region=a?b", "region takes"},
		{url + "s3://logs?region=a&region=b", "twice"},
		{url + "s3://logs/a&region=b", "before the first parameter"},
		{url + "s3://logs/../a", "the prefix has"},
		{url + "s3://logs/$ENV", "nothing expands"},
		{url + "s3://localhost:9000/logs", "?endpoint="},
		{url + "https://localhost/logs", "?endpoint="},
		{url + "gs://logs", "Google Cloud Storage"},
		{url + "file://remote/a", "three slashes"},
		{url + "file:///", "three slashes"},
		{url + "file:///a?region=b", "no parameters"},
		{url + "file:///a log.dirs=/b,/a", "in the log directory /a"},
		{url + "file://" + dir + "/link/remote log.dirs=" + dir + "/logs", "in the log directory"},
		{url + "file:///a " + rsm + "storage.s3.bucket.name=logs", "contradicts"},
		{byURL + rsm + "key.prefix=prod", "contradicts"},
		{byURL + "remote.log.storage.system.enable=false", "remove one of them"},
		{byURL + "gracchus.remote.memory.bytes=64", "from 16777216"},
		{"gracchus.remote.uri=s3://id:hunter2@logs", "no such property"},
		{"confluent.tier.enable=true", "Confluent's tiered storage"},
		{byPlugin + "remote.log.storage.manager.class.name=com.example.Own", `"com.example.Own" is not supported`},
		{byPlugin + "remote.log.metadata.manager.class.name=com.example.Own", `"com.example.Own" is not supported`},
		{byPlugin + "remote.log.storage.manager.impl.prefix=", "a prefix such as"},
		{byPlugin + "remote.log.storage.manager.impl.prefix=own.", "write own.storage.backend.class"},
		{byPlugin + "remote.log.manager.copier.thread.pool.size=0", "from 1, or -1"},
		{byPlugin + rsm + "storage.backend.class=io.aiven.kafka.tieredstorage.storage.gcs.GcsStorage " + rsm + "storage.gcs.credentials.json=hunter2", "Google Cloud Storage"},
		{byPlugin + rsm + "storage.backend.class=io.aiven.kafka.tieredstorage.storage.azure.AzureBlobStorage " + rsm + "storage.proxy.port=1", "Azure Blob Storage"},
		{byPlugin + rsm + "storage.backend.class=" + folderBackend, "storage.root: it is missing"},
		{byPlugin + rsm + "segment.format=iceberg", `"iceberg" is not supported`},
		{byURL + rsm + "storage.s3.storage.class=GLACIER", "GLACIER_IR"},
		{byPlugin + rsm + "storage.s3.storage.class=DEEP_ARCHIVE", "cannot read archived objects"},
		{byPlugin + rsm + "key.prefix.mask=true", "show the prefix"},
		{byPlugin + rsm + "chunk.size=4M", rsm + `chunk.size: "4M" is not accepted`},
		{byPlugin + rsm + "compression.heuristic.enabled=true", "compression.enabled=true"},
		{byPlugin + rsm + "storage.s3.endpoint.url=https://id:hunter2@localhost", "without credentials"},
		{byPlugin + rsm + "storage.aws.secret.access.key=hunter2", "access.key.id: it is missing"},
		{byPlugin + rsm + "storage.aws.credentials.file=", "it is empty"},
		{byPlugin + rsm + "storage.aws.credentials.provider.class=com.example.Own", "DefaultCredentialsProvider"},
		{byPlugin + withKeys + rsm + "storage.aws.credentials.file=/f", "remove one of them"},
		{byPlugin + withKeys + rsm + "storage.aws.secret.access.key=${env:hunter2}", "has no value"},
		{byPlugin + rsm + "storage.aws.secret.key=hunter2", "does not ignore it"},
		{byPlugin + rsm + "encrpytion.enabled=true", "write rsm.config.encryption.enabled"},
		{byPlugin + rsm + "storage.encryption.enabled=true", "write rsm.config.encryption.enabled"},
		{byPlugin + "rms.config.encryption.enabled=true", "write rsm.config.encryption.enabled"},
		{byPlugin + rsm + "s3.endpoint.url=http://localhost", "write rsm.config.storage.s3.endpoint.url"},
		{byPlugin + rsm + "encryption.enabled=yes", "true or false"},
		{byPlugin + rsm + "encryption.enabled=true", "key.pair.id: it is missing"},
		{byPlugin + withPair, "encryption.enabled: it is missing"},
		{byPlugin + withPair + rsm + "encryption.enabled=true " + rsm + "encryption.key.pair.id=b", "one of the ids"},
		{byPlugin + withPair + rsm + "encryption.enabled=true " + rsm + "encryption.key.pairs=a.1,b", "b.public.key.file: it is missing"},
		{byPlugin + withPair + rsm + "encryption.enabled=true " + rsm + "encryption.key.pairs.a.1.private.key.file=-----BEGINhunter2", "not its content"},
	} {
		_, _, err := Load("", strings.Fields(c.given))
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s\n got %v\nwant %q, and no secret", c.given, err, c.want)
			continue
		}
		if s, _, refused, _ := Check("", strings.Fields(c.given)); s == nil || !slices.Equal(refused, []string{err.Error()}) {
			t.Errorf("%s: Check refuses %q, and returns the settings %v", c.given, refused, s)
		}
	}
}

func TestRemoteWarnings(t *testing.T) {
	for given, want := range map[string]string{
		"rsm.config.chunk.sise=1":                                "write rsm.config.chunk.size",
		"rsm.config.colour=blue":                                 "correct its name",
		"remote.log.metadata.topic.replication.factor=1":         "write rlmm.config.remote.log.metadata.topic.replication.factor",
		"rlmm.config.remote.log.metadata.topic.retention.ms=5":   "forget the remote segments",
		"rsm.config.storage.aws.certificate.check.enabled=false": "any server",
	} {
		if _, r := loadRemote(t, byURL+given); len(r.Warnings) != 1 || !strings.Contains(r.Warnings[0], want) {
			t.Errorf("%s: the warnings are %q, want %q", given, r.Warnings, want)
		}
	}
	s, r := loadRemote(t, withKeys+"gracchus.remote.upload.ms=5 remote.log.storage.manager.class.name=com.example.Own")
	if s.Broker().Remote != nil || len(r.Ignored) != 4 {
		t.Errorf("without tiered storage, the report is %+v", r)
	}
}

func TestRemoteDynamic(t *testing.T) {
	s, _ := loadRemote(t, byURL+"rsm.config.chunk.size=9")
	allowed := "remote.fetch.max.wait.ms=7 remote.log.manager.copy.max.bytes.per.second=8 remote.log.manager.fetch.max.bytes.per.second=9 " +
		"rsm.config.chunk.size=9 rsm.config.fetch.chunk.cache.size=1 "
	if err := s.ValidateDynamic(nil, fieldsMap(allowed), false); err != nil {
		t.Error(err)
	}
	for _, change := range []string{"rsm.config.storage.s3.endpoint.url=http://localhost", "rsm.config.secret=hunter2", remoteURLProperty + "=s3://other"} {
		if err := s.ValidateDynamic(nil, fieldsMap(change), true); err == nil || !strings.HasPrefix(err.Error(), string(notDynamic)) {
			t.Errorf("%s: %v", change, err)
		}
	}
	refused := s.SetClusterDefaults(fieldsMap(allowed + "rsm.config.storage.s3.region=other"))
	if len(refused) != 1 || !errors.Is(refused["rsm.config.storage.s3.region"], remoteconfig.ErrOnlyInFile) {
		t.Errorf("refused: %v", refused)
	}
	if r := s.Broker().Remote; r.FetchWait != 7*time.Millisecond || r.UploadQuota.BytesPerSecond != 8 || r.FetchQuota.BytesPerSecond != 9 || r.Store.S3.Region != "" {
		t.Errorf("the settings are %+v", r)
	}
}

func TestTieredTopic(t *testing.T) {
	const tiered = "remote.storage.enable=true "
	s, _ := loadRemote(t, byURL+"log.retention.ms=100 log.local.retention.bytes=50")
	for given, want := range map[string]string{
		"":                                      "100 ms, 50 bytes",
		"local.retention.ms=100":                "100 ms, 50 bytes",
		"local.retention.ms=-1 retention.ms=-1": "-1 ms, 50 bytes",
		"local.retention.bytes=-2 retention.bytes=-7": "100 ms, -1 bytes",
		"local.retention.ms=101":                      "Invalid value 101 for configuration local.retention.ms: Value must not be more than retention.ms property value: 100",
		"local.retention.ms=-1":                       "Invalid value -1 for configuration local.retention.ms: Value must not be -1 as retention.ms value is set as 100.",
		"retention.bytes=49":                          "Invalid value 50 for configuration local.retention.bytes",
		"cleanup.policy=delete,compact":               "Remote log storage is unsupported for the compacted topics",
		"remote.log.copy.disable=true":                "It is invalid to set",
		"gracchus.relay.enable=true":                  "A relay topic cannot use tiered storage",
	} {
		own := fieldsMap(tiered + given)
		got := fmt.Sprint(s.ValidateTopicAll(own))
		if c := s.Topic(own); got == "<nil>" && c.RemoteStorage {
			got = fmt.Sprintf("%d ms, %d bytes", c.LocalRetentionMS, c.LocalRetentionBytes)
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %s, want %s", given, got, want)
		}
	}
}

func FuzzRemoteURL(f *testing.F) {
	for _, line := range traffic.Lines(f, "testdata/urls.txt") {
		for _, address := range line[1:] {
			f.Add(address)
		}
	}
	f.Add("s3://logs/prod?endpoint=http://127.0.0.1:9000&region=us-east-1")
	f.Add("file:///var/lib/remote")
	f.Fuzz(func(t *testing.T, address string) {
		v, err := parseRemoteURL(address)
		if err == nil && (isBucketName(v[rsmBucket]) == filepath.IsAbs(v[rsmRoot]) || strings.Contains(v[rsmEndpoint], "@")) {
			t.Errorf("%q gives %q", address, v)
		}
	})
}
