package org.apache.kafka.common.test.junit;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import java.util.concurrent.ExecutionException;
import kafka.cluster.Partition;
import kafka.server.BrokerServer;
import kafka.server.KafkaBroker;
import kafka.server.KafkaConfig;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.internals.Topic;
import org.apache.kafka.common.message.DescribeConfigsRequestData;
import org.apache.kafka.common.message.MetadataResponseData.MetadataResponsePartition;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.DescribeConfigsRequest;
import org.apache.kafka.common.requests.DescribeConfigsResponse;
import org.apache.kafka.common.requests.FetchRequest;
import org.apache.kafka.common.requests.FetchResponse;
import org.apache.kafka.common.requests.MetadataRequest;
import org.apache.kafka.common.requests.MetadataResponse;
import org.apache.kafka.common.security.auth.SecurityProtocol;
import org.apache.kafka.common.test.JaasUtils;
import org.apache.kafka.common.test.api.ClusterConfig;
import org.apache.kafka.metadata.BrokerState;
import org.apache.kafka.metadata.LeaderAndIsr;
import org.apache.kafka.server.IntegrationTestUtils;
import org.apache.kafka.storage.internals.log.UnifiedLog;
import org.apache.kafka.test.TestUtils;
import scala.Option;
import scala.jdk.javaapi.CollectionConverters;

/** A process of Gracchus. Where tests look into Kafka's broker, this class sends requests or looks at the files. */
final class GracchusBroker {
    private final int id;
    private final int port;
    /** The port for the requests of this class, which do not authenticate. */
    private final int openPort;
    private final List<String> dirs = new ArrayList<>();
    private final Map<String, String> properties = new HashMap<>();
    private volatile boolean running;
    private KafkaConfig kafkaConfig;

    GracchusBroker(int id, ClusterConfig config) {
        this.id = id;
        JsonNode place = Driver.ask(Map.of("Kind", "place"));
        port = place.get("Port").asInt();
        for (int disk = 0; disk < config.numDisksPerBroker(); disk++) {
            dirs.add(place.get("Dir").asText() + "/" + disk);
        }
        String listener = config.brokerListenerName().value();
        properties.put("broker.id", String.valueOf(id));
        properties.put("log.dirs", String.join(",", dirs));
        properties.put("listeners", listener + "://localhost:" + port);
        properties.put("listener.security.protocol.map", listener + ":" + config.brokerSecurityProtocol());
        properties.put("inter.broker.listener.name", listener);
        if (config.brokerSecurityProtocol() == SecurityProtocol.SASL_PLAINTEXT) {
            openPort = Driver.ask(Map.of("Kind", "place")).get("Port").asInt();
            addUsers(config);
        } else {
            openPort = port;
        }
        properties.putAll(config.serverProperties());
        properties.putAll(config.perServerOverrideProperties().getOrDefault(id, Map.of()));
        // This is the authorizer of KRaft. The one for ZooKeeper has the same rules.
        properties.replace("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "kafka.security.authorizer.AclAuthorizer");
    }

    /** Sets up the users and the authorizer that tests with SASL expect, and a listener without SASL. */
    private void addUsers(ClusterConfig config) {
        properties.merge("listeners", ",OPEN://localhost:" + openPort, String::concat);
        properties.merge("listener.security.protocol.map", ",OPEN:PLAINTEXT", String::concat);
        properties.put("sasl.enabled.mechanisms", "PLAIN");
        properties.put("sasl.mechanism.inter.broker.protocol", "PLAIN");
        properties.put(config.brokerListenerName().saslMechanismConfigPrefix("PLAIN") + "sasl.jaas.config", String.format(
            "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"%1$s\" password=\"%2$s\" user_%1$s=\"%2$s\" user_%3$s=\"%4$s\";",
            JaasUtils.KAFKA_PLAIN_ADMIN, JaasUtils.KAFKA_PLAIN_ADMIN_PASSWORD, JaasUtils.KAFKA_PLAIN_USER1, JaasUtils.KAFKA_PLAIN_USER1_PASSWORD));
        properties.put("authorizer.class.name", "kafka.security.authorizer.AclAuthorizer");
        properties.put("super.users", "User:ANONYMOUS;User:" + JaasUtils.KAFKA_PLAIN_ADMIN);
    }

    int port() {
        return port;
    }

    boolean isRunning() {
        return running;
    }

    synchronized void start() {
        if (!running) {
            List<String> lines = properties.entrySet().stream().map(p -> p.getKey() + "=" + p.getValue()).toList();
            String error = Driver.ask(Map.of("Kind", "start", "Broker", id, "Properties", lines)).get("Error").asText();
            if (!error.isEmpty()) {
                throw new IllegalStateException(error);
            }
            running = true;
        }
    }

    /** Stops the broker cleanly, and returns when its process has ended. */
    synchronized void stop() {
        if (running) {
            running = false;
            Driver.ask(Map.of("Kind", "stop", "Broker", id));
        }
    }

    /** Returns what this broker knows of the cluster. */
    MetadataResponse metadata() throws IOException {
        return send(MetadataRequest.Builder.allTopics().build());
    }

    /** Returns the object that tests take for Kafka's broker. */
    KafkaBroker standIn() {
        return new StandIn()
            .on("startup", call -> run(this::start))
            .on("shutdown", call -> run(this::stop))
            .with("awaitShutdown", null)
            .on("isShutdown", call -> !running)
            .on("brokerState", call -> running ? BrokerState.RUNNING : BrokerState.SHUTTING_DOWN) // Kafka's stays so after its stop
            .on("config", call -> kafkaConfig())
            .with("boundPort", port)
            .with("socketServer", new StandIn().with("boundPort", port))
            .with("sharedServer", new StandIn().with("loader", null)) // so tests wait for no log of KRaft
            .with("groupCoordinator", new StandIn().on("groupMetadataTopicConfigs", call -> offsetsTopicConfig()))
            .with("metadataCache", metadataCache())
            .with("logManager", logManager())
            .with("replicaManager", replicaManager())
            .as(BrokerServer.class);
    }

    private static Object run(Runnable action) {
        action.run();
        return null;
    }

    private StandIn metadataCache() {
        return new StandIn()
            .on("getAliveBrokerNodes", call -> List.copyOf(metadata().brokers()))
            .on("numPartitions", call -> partitions(call.getArgument(0)).map(List::size))
            .on("getLeaderAndIsr", call -> partition(new TopicPartition(call.getArgument(0), call.<Integer>getArgument(1)))
                .map(p -> new LeaderAndIsr(p.leaderId(), p.isrNodes())));
    }

    private StandIn logManager() {
        return new StandIn()
            .on("getLog", call -> log(call.getArgument(0)))
            .with("getLog$default$2", false)
            .with("cleaner", new StandIn().on("awaitCleaned", call -> awaitCleaned(call.getArgument(0), call.getArgument(1), call.getArgument(2))))
            .on("liveLogDirs", call -> CollectionConverters.asScala(dirs.stream().map(File::new).toList()))
            .with("producerStateManagerConfig", new StandIn().on("producerIdExpirationMs", call -> Integer.valueOf(setting("producer.id.expiration.ms"))));
    }

    private StandIn replicaManager() {
        return new StandIn()
            .on("localLog", call -> log(call.getArgument(0)))
            .on("onlinePartition", call -> {
                TopicPartition name = call.getArgument(0);
                StandIn replica = new StandIn().on("leaderIdIfLocal",
                    inner -> Option.apply(partition(name).map(MetadataResponsePartition::leaderId).filter(leader -> leader == id).orElse(null)));
                return Option.apply(running && hasLog(name) ? replica.as(Partition.class) : null);
            });
    }

    private boolean hasLog(TopicPartition partition) {
        return dirs.stream().anyMatch(dir -> new File(dir, partition.toString()).exists());
    }

    private Option<UnifiedLog> log(TopicPartition partition) {
        if (!hasLog(partition)) {
            return Option.empty();
        }
        StandIn log = new StandIn().on("highWatermark", call -> highWatermark(partition));
        if (isOnlyLogOfOffsets(partition)) {
            log.on("logEndOffset", call -> highWatermark(partition)).on("roll", call -> rollOffsets(partition));
        }
        return Option.apply(log.as(UnifiedLog.class));
    }

    /** Reports whether all groups write to this partition, and it has one replica. Its high watermark is then its end. */
    private boolean isOnlyLogOfOffsets(TopicPartition partition) {
        return partition.topic().equals(Topic.GROUP_METADATA_TOPIC_NAME)
            && "1".equals(properties.get("offsets.topic.num.partitions"))
            && "1".equals(properties.get("offsets.topic.replication.factor"));
    }

    /** Begins a new segment. No request does that, so another group commits while a segment may last only a millisecond. */
    private Object rollOffsets(TopicPartition partition) throws ExecutionException, InterruptedException {
        ConfigResource topic = new ConfigResource(ConfigResource.Type.TOPIC, partition.topic());
        ConfigEntry lag = new ConfigEntry("max.compaction.lag.ms", "1");
        try (Admin admin = Admin.create(Map.<String, Object>of("bootstrap.servers", "localhost:" + openPort))) {
            admin.incrementalAlterConfigs(Map.of(topic, List.of(new AlterConfigOp(lag, AlterConfigOp.OpType.SET)))).all().get();
            admin.alterConsumerGroupOffsets("new-segment", Map.of(partition, new OffsetAndMetadata(0))).all().get();
            admin.incrementalAlterConfigs(Map.of(topic, List.of(new AlterConfigOp(lag, AlterConfigOp.OpType.DELETE)))).all().get();
        }
        return null;
    }

    /** Waits until the cleaner's checkpoint has reached an offset. */
    private boolean awaitCleaned(TopicPartition partition, long offset, long timeoutMs) throws InterruptedException {
        TestUtils.waitForCondition(() -> cleanedOffset(partition) >= offset, timeoutMs, partition + " is not compacted up to " + offset);
        return true;
    }

    private long cleanedOffset(TopicPartition partition) throws IOException {
        String prefix = partition.topic() + " " + partition.partition() + " ";
        for (String dir : dirs) {
            Path checkpoint = Path.of(dir, "cleaner-offset-checkpoint");
            for (String line : Files.exists(checkpoint) ? Files.readAllLines(checkpoint) : List.<String>of()) {
                if (line.startsWith(prefix)) {
                    return Long.parseLong(line.substring(prefix.length()).strip());
                }
            }
        }
        return -1;
    }

    /** Returns the partitions of a topic, once all of them have a state. */
    private Optional<List<MetadataResponsePartition>> partitions(String topic) throws IOException {
        return Optional.ofNullable(metadata().data().topics().find(topic)).filter(t -> t.errorCode() == Errors.NONE.code()).map(t -> t.partitions());
    }

    private Optional<MetadataResponsePartition> partition(TopicPartition name) throws IOException {
        return partitions(name.topic()).orElse(List.of()).stream().filter(p -> p.partitionIndex() == name.partition()).findAny();
    }

    private long highWatermark(TopicPartition partition) throws IOException {
        short byName = 12; // the last version that needs no topic id
        FetchResponse response = send(FetchRequest.Builder.forConsumer(byName, 0, 0,
            Map.of(partition, new FetchRequest.PartitionData(Uuid.ZERO_UUID, 0, -1, 1, Optional.empty()))).build(byName));
        return response.data().responses().get(0).partitions().get(0).highWatermark();
    }

    /** Returns the value of a property that the broker uses now. */
    private String setting(String name) throws IOException {
        DescribeConfigsResponse response = send(new DescribeConfigsRequest.Builder(new DescribeConfigsRequestData().setResources(List.of(
            new DescribeConfigsRequestData.DescribeConfigsResource()
                .setResourceType(ConfigResource.Type.BROKER.id()).setResourceName(String.valueOf(id)).setConfigurationKeys(List.of(name))))).build());
        return response.data().results().get(0).configs().get(0).value();
    }

    private Properties offsetsTopicConfig() throws IOException {
        Properties config = new Properties();
        config.putAll(Map.of("cleanup.policy", "compact", "compression.type", "producer", "segment.bytes", setting("offsets.topic.segment.bytes")));
        return config;
    }

    /** Returns the properties as Kafka reads them. It accepts none without those of KRaft, which nobody uses here. */
    private synchronized KafkaConfig kafkaConfig() {
        if (kafkaConfig == null) {
            Map<String, String> all = new HashMap<>(properties);
            all.putAll(Map.of("process.roles", "broker", "node.id", String.valueOf(id), "controller.listener.names", "CONTROLLER",
                "controller.quorum.voters", GracchusCluster.CONTROLLER + "@localhost:" + port));
            all.merge("listener.security.protocol.map", ",CONTROLLER:PLAINTEXT", String::concat);
            kafkaConfig = new KafkaConfig(all, false);
        }
        return kafkaConfig;
    }

    private <T extends AbstractResponse> T send(AbstractRequest request) throws IOException {
        return IntegrationTestUtils.connectAndReceive(request, openPort);
    }
}
