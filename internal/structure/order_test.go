package structure

// folders lists the top folders from top to bottom. A package may import packages of lower folders.
// The folders of one line do not import each other. "." is the main package.
// docs/ARCHITECTURE.md shows the same order.
var folders = []string{
	". examples",
	"cli",
	"brokertest",
	"broker",
	"console",
	"admin lag mirror",
	"group relay txn",
	"share tiering",
	"coordinator replica",
	"cluster",
	"zkmeta",
	"storage",
	"security",
	"config",
	"protocol",
	"internal",
}

// layers lists the packages of each top folder from top to bottom. Within its folder, a package may
// import packages of lower layers. The packages of one line do not import each other.
var layers = []string{
	".",
	"examples/worker examples/delivery/producer examples/delivery/consumer examples/delivery/exactlyonce",
	"examples/delivery/deliverytest",

	"cli",
	"cli/kafkatools",
	"cli/kubernetes cli/local cli/records cli/topic",
	"cli/apply",
	"cli/group cli/mirror cli/relay cli/server",
	"cli/acl cli/cluster cli/config cli/doctor cli/fault cli/token cli/txn cli/user",
	"cli/backup cli/connect cli/logdump",
	"cli/cmdline",
	"cli/exit cli/manual cli/moves",
	"cli/client cli/kubernetes/kubeapi cli/kubernetes/podconfig cli/moves/plan cli/output",
	"cli/internal/network",

	"brokertest",
	"brokertest/internal/needs_linux_or_macos",

	"broker/simulator broker/simulator/blackout",
	"broker broker/internal/integration",
	"broker/bucketrestore broker/internal/consoleclient broker/control broker/internal/lifecycle broker/internal/logincheck broker/internal/withdraw broker/internal/startup",
	"broker/internal/health broker/internal/listener broker/offline broker/internal/shutdown broker/internal/tiered",
	"broker/api broker/backup broker/internal/budgets broker/internal/configs broker/internal/reporter broker/internal/zookeeper broker/web",
	"broker/backup/review broker/cruisecontrol broker/fetch broker/internal/coordinators broker/internal/faults broker/server",
	"broker/internal/clienttable broker/internal/fanout broker/internal/heap broker/internal/hostenv broker/internal/openfiles",
	"broker/internal/sizing",

	"console console/integration",
	"console/history console/search",

	"admin/checkup admin/admintest admin/integration admin/peek",
	"admin/declared",
	"admin/queues admin/relays",
	"admin/clients admin/deadletters admin/faults admin/mirrors admin/newtopic admin/offsetreset admin/records",
	"admin",
	"admin/recordjson",
	"admin/diagnose admin/explain admin/schemas admin/schemas/schemastest",

	"lag",

	"mirror mirror/integration",
	"mirror/internal/copier mirror/internal/compare",
	"mirror/internal/source mirror/internal/verify",

	"group",
	"group/internal/assignor group/topology",

	"relay",
	"relay/internal/machine",
	"relay/header relay/internal/state",

	"txn",

	"share share/integration",
	"share/internal/batchcache share/internal/machine share/internal/pace",
	"share/internal/member",
	"share/internal/queue",
	"share/state",

	"tiering tiering/integration",
	"tiering/reader tiering/reader/readertest",
	"tiering/catalog tiering/heartbeat tiering/inventory",

	"coordinator coordinator/coordinatortest",

	"replica/produce",
	"replica",

	"cluster/controller cluster/failover cluster/topics",
	"cluster/election cluster/failover/internal/machine",
	"cluster/acls cluster/logend cluster/losses cluster/producerid cluster/tokens cluster/users",
	"cluster/dialer cluster/peer cluster/updatemetadata",
	"cluster",
	"cluster/dynconfig",
	"cluster/feature cluster/topicrules",

	"zkmeta zkmeta/zkmetatest",
	"zkmeta/session zkmeta/zkserver",
	"zkmeta/zkproto",

	"storage",
	"storage/cleaner storage/commitlog/commitlogtest storage/damagetest storage/remote/bucket/buckettest storage/remote/objects",
	"storage/commitlog storage/remote/bucket storage/vfs/vfstest",
	"storage/journal",
	"storage/producerstate storage/remote storage/vfs",

	"security/authn",
	"security/audit security/digestmd5 security/kerberos security/oauth security/scram security/tlsconf",
	"security/acl security/authlimit security/keystore security/quota security/sasl security/tlsconf/tlsconftest",
	"security security/internal/javaregexp security/internal/pki",

	"config",
	"config/dataloss",
	"config/groupconfig config/internal/imageenv config/internal/passwords config/internaltopic config/mirrorconfig config/relayconfig config/remoteconfig config/ruleconfig config/targettopic",

	"protocol/fault protocol/protocoltest protocol/record",
	"protocol",
	"protocol/apierror protocol/namepattern protocol/report protocol/wire",
	"protocol/report/accessstatus protocol/report/clientstatus protocol/report/mirrorstatus protocol/report/relaystatus protocol/report/replicastatus protocol/report/sharestatus protocol/report/tierstatus",

	"internal/stableapi internal/structure internal/testkit/randomwalk",
	"internal/testkit/isolate internal/testkit/poll internal/testkit/pools internal/testkit/reference internal/testkit/seeds internal/testkit/simnet internal/testkit/smallcluster internal/testkit/traffic",
	"internal/java/jaas internal/java/jvm internal/java/properties internal/sys/nowait internal/sys/pacing internal/sys/progress internal/sys/service internal/telemetry/loglevel",
	"internal/release internal/telemetry/loglimit internal/telemetry/metrics internal/testkit/race",
	"internal/sys/async internal/sys/backoff internal/sys/budget internal/sys/growstack internal/sys/inproc internal/sys/mounts internal/sys/sysmon internal/sys/yield",
	"internal/lists internal/text internal/text/timetext",
	"internal/text/lazyregexp",
}
