// Package remoteconfig has the settings of tiered storage. Package tiering defines its words. Other projects cannot rely on the API
// of this package.
package remoteconfig

import (
	"errors"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
)

// MetadataTopicName is the topic that lists the remote segments.
const MetadataTopicName = protocol.RemoteMetadataTopic

// TopicEnable is the property that switches on tiered storage for a topic.
const TopicEnable = "remote.storage.enable"

// BrokerEnable is the property that says whether a broker has tiered storage. Kafka and all releases of Gracchus return it in
// DescribeConfigs.
const BrokerEnable = "remote.log.storage.system.enable"

// ErrOnlyInFile refuses a dynamic change of the settings in Store or Objects. They can be set only in server.properties.
var ErrOnlyInFile = errors.New("this property of tiered storage belongs in server.properties")

// Config is a broker's configuration of tiered storage. It is immutable.
type Config struct {
	Store    Store
	Objects  Objects
	Metadata Metadata

	TaskInterval   time.Duration // remote.log.manager.task.interval.ms
	Uploaders      int           // how many segments are uploaded at a time
	UploadersGiven bool          // the operator has set Uploaders; otherwise a broker on a large host uses a higher number
	Expirers       int           // how many partitions delete remote segments at a time
	UploadQuota    Quota         // for uploads
	FetchQuota     Quota         // for remote reads
	FetchWait      time.Duration // remote.fetch.max.wait.ms
	MemoryBytes    int64         // gracchus.remote.memory.bytes: the memory for remote reads, or 0 for the default
	UploadAfter    time.Duration // gracchus.remote.upload.ms: the age at which a segment is rolled for its upload; 0 sets no such age
}

// Quota limits the bytes that a whole broker transfers. The rate is measured over Samples periods of SampleTime each.
type Quota struct {
	BytesPerSecond int64 // 2⁶³−1 means no limit
	Samples        int
	SampleTime     time.Duration
}

// Metadata has the settings of the topic __remote_log_metadata.
type Metadata struct {
	Partitions  int32
	Replicas    int16 // 0 means three, or fewer in a smaller cluster
	RetentionMS int64
	Wait        time.Duration // after a write to the topic, a broker waits at most this long to read the record back
}

// Store says where the objects are: in a folder, or in an S3 bucket.
type Store struct {
	Folder string // "" for S3
	S3     S3
}

// S3 has the address of a bucket, and the way to authenticate there.
type S3 struct {
	Bucket       string
	Region       string // "" takes the region of the environment
	Endpoint     string // a URL; "" takes the endpoint of the environment, or that of AWS
	PathStyle    *bool  // whether URLs have the bucket in the path, not in the host name; nil chooses by the endpoint
	StorageClass string
	PartBytes    int64 // the size of the parts of an upload

	CallTimeout, AttemptTimeout time.Duration // 0 takes the default
	SkipCertificateCheck        bool

	// Without keys and without a file, the credentials come from the provider.
	AccessKeyID, SecretAccessKey, SessionToken Secret
	CredentialsFile                            string
	Provider                                   Provider
}

// Provider says where AWS credentials come from. DefaultChain tries all the usual sources. Each other value allows only one.
type Provider int8

// The providers of credentials.
const (
	DefaultChain Provider = iota
	Environment           // AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY
	WebIdentity           // AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN
	Profile               // ~/.aws/credentials
	Container             // the role of an ECS task or an EKS pod
	Instance              // the role of an EC2 instance
)

// Objects says how segments are turned into objects.
type Objects struct {
	KeyPrefix      string
	ChunkBytes     int32
	Compress       bool
	SkipCompressed bool // do not compress a segment whose first batch is compressed already

	KeyPairID string             // the pair that encrypts new segments; "" if encryption is off
	KeyPairs  map[string]KeyPair // by id

	// CustomFields names the facts that are stored with each segment in the metadata topic, as its "custom metadata":
	// REMOTE_SIZE, OBJECT_PREFIX or OBJECT_KEY. MaxCustomBytes limits their size.
	CustomFields   []string
	MaxCustomBytes int

	UploadBytesPerSecond int64 // 0 means no limit
}

// KeyPair has the paths of two PEM files.
type KeyPair struct{ PublicKeyFile, PrivateKeyFile string }

// Secret is text that is hidden when it is printed or encoded. A conversion to string reveals it.
type Secret string

const hidden = "[hidden]"

func (Secret) String() string { return hidden }

// GoString hides the secret from the verb %#v.
func (Secret) GoString() string { return hidden }

// MarshalText hides the secret from JSON and from logs.
func (Secret) MarshalText() ([]byte, error) { return []byte(hidden), nil }

// Kafka 4.4 has added these settings of topics. Gracchus accepts them, but they have no effect. Kafka 3.9 does not know them.
const (
	CopyLagBytes = "remote.copy.lag.bytes"
	CopyLagMS    = "remote.copy.lag.ms"
)
