package harness

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/storage/remote/bucket/buckettest"
)

// The region and the keys of all stores.
const (
	StoreRegion    = "us-east-1"
	StoreAccessKey = "GRACCHUSTESTACCESSKEY"
	StoreSecretKey = "kept0out0of0all0logs/and+pages"
)

// Store is a bucket of an S3 server on this machine.
type Store struct {
	Addr   string // host:port of the server, which speaks HTTP
	Bucket string
}

// access returns the properties that tell a broker the server and the keys.
func (s Store) access() []string {
	return []string{
		"rsm.config.storage.s3.endpoint.url=http://" + s.Addr, "rsm.config.storage.s3.region=" + StoreRegion,
		"rsm.config.storage.s3.path.style.access.enabled=true",
		"rsm.config.storage.aws.access.key.id=" + StoreAccessKey, "rsm.config.storage.aws.secret.access.key=" + StoreSecretKey,
	}
}

// Properties returns the properties with which Gracchus keeps its remote segments in the store.
func (s Store) Properties() []string {
	return append(s.access(), "gracchus.remote.url=s3://"+s.Bucket)
}

// PluginProperties returns the properties with which Kafka 3.9.2 keeps its remote segments in the store, by Aiven's
// plugin. Gracchus takes them as they are. The metadata topic has one replica. Kafka needs a listener
// with a fixed port, because it is its own client.
func (s Store) PluginProperties(t TB) []string {
	t.Helper()
	return append(s.access(),
		"remote.log.storage.system.enable=true",
		"remote.log.storage.manager.class.name=io.aiven.kafka.tieredstorage.RemoteStorageManager",
		"remote.log.storage.manager.class.path="+Fetch(t, "tiered-plugin")+"/*",
		"remote.log.metadata.manager.listener.name=PLAINTEXT",
		"rlmm.config.remote.log.metadata.topic.replication.factor=1",
		"rsm.config.chunk.size=4194304",
		"rsm.config.storage.backend.class=io.aiven.kafka.tieredstorage.storage.s3.S3Storage",
		"rsm.config.storage.s3.bucket.name="+s.Bucket,
	)
}

// Client returns an S3 client for the store's server.
func (s Store) Client(t TB) *minio.Client {
	t.Helper()
	client, err := minio.New(s.Addr, &minio.Options{
		Creds: credentials.NewStaticV4(StoreAccessKey, StoreSecretKey, ""), Region: StoreRegion, BucketLookup: minio.BucketLookupPath, MaxRetries: 1,
	})
	if err != nil {
		t.Fatal(err)
	}
	return client
}

// FakeStore is a store in the memory of this process. It checks no signatures, and its server fails on demand.
type FakeStore struct {
	Store
	Server *buckettest.Server
}

// StartFakeStore starts a store that ends with the test.
func StartFakeStore(t TB) FakeStore {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := buckettest.New()
	t.Cleanup(server.Serve(listener))
	return FakeStore{Store{Addr: listener.Addr().String(), Bucket: buckettest.Bucket}, server}
}

// StartSeaweedFS starts an S3 server that checks signatures, and waits until it stores objects. It keeps them in files.
func StartSeaweedFS(t TB) Store {
	t.Helper()
	port := FreePort(t)
	s := Store{Addr: fmt.Sprintf("127.0.0.1:%d", port), Bucket: "segments"}
	server := start(t, "SeaweedFS", seaweedCommand(t, port))
	client := s.Client(t)
	const limit = 3 * time.Minute
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	for _, step := range []func() error{
		func() error { return client.MakeBucket(ctx, s.Bucket, minio.MakeBucketOptions{}) },
		func() error {
			_, err := client.PutObject(ctx, s.Bucket, "probe", strings.NewReader("x"), 1, minio.PutObjectOptions{})
			return err
		},
		func() error { return client.RemoveObject(ctx, s.Bucket, "probe", minio.RemoveObjectOptions{}) },
	} {
		poll.Within(limit).Every(100*time.Millisecond).UntilNil(t, "SeaweedFS stores objects", func() error {
			err := step()
			if err != nil && (server.Ended() || ctx.Err() != nil) {
				t.Fatalf("SeaweedFS stores no objects: %v", err)
			}
			return err
		})
	}
	return s
}

// seaweedCommand returns a command that runs all servers of SeaweedFS on the loopback interface.
func seaweedCommand(t TB, s3Port int) *exec.Cmd {
	t.Helper()
	dir := t.TempDir()
	identities := fmt.Sprintf(`{"identities": [{"name": "broker", "credentials": [{"accessKey": %q, "secretKey": %q}], "actions": ["Admin"]}]}`,
		StoreAccessKey, StoreSecretKey)
	if err := os.WriteFile(filepath.Join(dir, "s3.json"), []byte(identities), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(Fetch(t, "seaweedfs"), "-logtostderr", "server", "-dir="+dir, "-ip=127.0.0.1", "-ip.bind=127.0.0.1",
		"-master.telemetry=false", "-master.peers=none", "-volume.max=100", "-volume.minFreeSpace=0", "-filer.localSocket=filer.sock",
		"-s3", "-s3.config=s3.json", "-s3.localSocket=s3.sock", "-s3.port.iceberg=0")
	for server, port := range map[string]int{"master": FreePort(t), "volume": FreePort(t), "filer": FreePort(t), "s3": s3Port} {
		grpc := FreePort(t)
		cmd.Args = append(cmd.Args, fmt.Sprintf("-%s.port=%d", server, port), fmt.Sprintf("-%s.port.grpc=%d", server, grpc))
		t.Cleanup(func() { os.Remove(fmt.Sprintf("/tmp/seaweedfs-%s-grpc-%d.sock", server, grpc)) }) // no flag moves this socket
	}
	cmd.Dir, cmd.Env = dir, []string{"HOME=" + dir, noInstanceMetadata}
	return cmd
}

// noInstanceMetadata is the variable that keeps S3 clients from asking a cloud's metadata service for keys.
const noInstanceMetadata = "AWS_EC2_METADATA_DISABLED=true"
