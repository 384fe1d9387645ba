package broker

import (
	"log/slog"

	"github.com/gracchus-mq/gracchus/broker/internal/openfiles"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglevel"
)

// The loggers whose levels clients can change. Where Kafka has a logger for the same thing, the name is Kafka's.
const (
	serverLogger            = "kafka.server.KafkaServer"
	networkLogger           = "kafka.network.SocketServer"
	requestLogger           = "kafka.request.logger"
	apiLogger               = "kafka.server.KafkaApis"
	authorizerLogger        = "kafka.authorizer.logger"
	controllerLogger        = "kafka.controller.KafkaController"
	replicaLogger           = "kafka.server.ReplicaManager"
	storageLogger           = "kafka.log.LogManager"
	relayLogger             = "gracchus.relay"
	mirrorLogger            = "gracchus.mirror"
	tieringLogger           = "kafka.log.remote.RemoteLogManager"
	groupLogger             = "kafka.coordinator.group.GroupCoordinator"
	shareLogger             = "kafka.server.share.SharePartitionManager"
	configLogger            = "kafka.server.DynamicBrokerConfig"
	topicLogger             = "kafka.server.ZkAdminManager"
	sessionLogger           = "kafka.zookeeper.ZooKeeperClient"
	embeddedZooKeeperLogger = "org.apache.zookeeper.server.ZooKeeperServer"
)

// newLevels returns the loggers of a broker. The request logger starts at level Warn whatever the general level is,
// because a line for every request would hide the rest of the log.
func newLevels(base slog.Handler) *loglevel.Levels {
	l := loglevel.New(openfiles.LimitLog(base)) // LimitLog keeps "too many open files" from flooding the log
	l.Logger(requestLogger)                     // creates the logger, because Set changes only existing ones
	l.Set(requestLogger, slog.LevelWarn)
	return l
}
