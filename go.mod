module github.com/gracchus-mq/gracchus

go 1.26.0

godebug x509negativeserial=1 // old authorities gave certificates such numbers, and Java takes them

require (
	github.com/KimMachineGun/automemlimit v1.0.2 // the memory limit of the container, for the garbage collector
	github.com/a-h/templ v0.3.1118 // pages of the console; scripts/tools/go.mod has the same version
	github.com/bufbuild/protocompile v0.14.1 // the parser of .proto files
	github.com/cockroachdb/datadriven v1.0.3 // tests: scenario files of the state machines
	github.com/go-jose/go-jose/v4 v4.1.9 // signatures of tokens
	github.com/go-zookeeper/zk v1.0.4 // tests: a client of the embedded ZooKeeper
	github.com/golang/snappy v1.0.0 // a strict snappy decoder in assembly
	github.com/jcmturner/gokrb5/v8 v8.4.4 // Kerberos: encryption and messages
	github.com/johannesboyne/gofakes3 v1.4.0 // tests: an S3 server
	github.com/klauspost/compress v1.21.1 // gzip, snappy, zstd
	github.com/minio/minio-go/v7 v7.4.1 // the S3 client of tiered storage
	github.com/moby/sys/mountinfo v0.7.3 // the mounts of a process in Linux
	github.com/pierrec/lz4/v4 v4.2.1 // LZ4 frames
	github.com/prometheus/client_golang v1.25.0 // tests: the metrics of a process and of Go's runtime
	github.com/prometheus/common v0.75.0 // tests: their text format
	github.com/rivo/uniseg v0.4.7 // the width of text in a terminal
	github.com/spf13/cobra v1.10.2 // the command line
	github.com/twmb/avro v1.12.1 // decodes Avro records
	github.com/twmb/franz-go v1.22.6 // kerr, Kafka's errors; kgo, the client of the commands and the console
	github.com/twmb/franz-go/pkg/kadm v1.20.2 // requests of the commands and the console
	github.com/twmb/franz-go/pkg/kmsg v1.15.3 // codec of the requests that are not hot
	go.etcd.io/bbolt v1.5.1 // the store of the embedded ZooKeeper
	go.uber.org/goleak v1.3.0 // tests: goroutines left behind
	go.yaml.in/yaml/v3 v3.0.6 // the file of gracchus apply; minio-go uses it too
	golang.org/x/sync v0.25.0 // groups of goroutines, and callers that share one read
	golang.org/x/sys v0.51.0 // open-file-description locks, statfs, fallocate
	golang.org/x/term v0.49.0 // passwords that are typed
	golang.org/x/text v0.45.0 // byte order marks and UTF-16
	google.golang.org/genproto v0.0.0-20261221170044-6871568f69e5 // tests: the source of the built-in files of google/type
	google.golang.org/protobuf v1.36.12 // decodes Protobuf records
	gopkg.in/ini.v1 v1.68.0 // AWS's profiles; minio-go uses it too
)

require (
	github.com/coreos/go-systemd/v22 v22.8.0
	github.com/spf13/pflag v1.1.0
)

require (
	github.com/beorn7/perks v1.0.1 // indirect
	github.com/cespare/xxhash/v2 v2.3.0 // indirect
	github.com/dustin/go-humanize v1.1.0 // indirect
	github.com/google/uuid v1.6.0 // indirect
	github.com/hashicorp/go-uuid v1.0.4 // indirect
	github.com/inconshreveable/mousetrap v1.1.0 // indirect
	github.com/jcmturner/aescts/v2 v2.0.0 // indirect
	github.com/jcmturner/dnsutils/v2 v2.0.0 // indirect
	github.com/jcmturner/gofork v1.7.6 // indirect
	github.com/jcmturner/rpc/v2 v2.0.3 // indirect
	github.com/klauspost/cpuid/v2 v2.4.2 // indirect
	github.com/klauspost/crc32 v1.3.0 // indirect
	github.com/minio/crc64nvme v1.1.1 // indirect
	github.com/minio/md5-simd v1.1.2 // indirect
	github.com/munnerz/goautoneg v0.0.0-20191010083416-a7dc8b61c822 // indirect
	github.com/pandatix/go-abnf v0.5.5 // indirect
	github.com/pbnjay/memory v0.0.0-20210728143218-7b4eea64cf58 // indirect
	github.com/philhofer/fwd v1.2.1 // indirect
	github.com/pmezard/go-difflib v1.0.0 // indirect
	github.com/prometheus/client_model v0.6.3 // indirect
	github.com/prometheus/procfs v0.23.0 // indirect
	github.com/rs/xid v1.6.0 // indirect
	github.com/ryszard/goskiplist v0.0.0-20150312221310-2dfbae5fcf46 // indirect
	github.com/tinylib/msgp v1.6.5 // indirect
	github.com/zeebo/xxh3 v1.2.1 // indirect
	go.shabbyrobe.org/gocovmerge v0.0.0-20230507111327-fa4f82cfbf4d // indirect
	golang.org/x/crypto v0.62.0 // indirect
	golang.org/x/net v0.65.0 // indirect
	golang.org/x/tools v0.54.0 // indirect
)
