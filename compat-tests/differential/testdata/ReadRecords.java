import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.File;
import java.lang.reflect.Proxy;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.AbstractConfig;
import org.apache.kafka.common.record.internal.FileRecords;
import org.apache.kafka.common.utils.LogContext;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.coordinator.common.runtime.CoordinatorExecutor;
import org.apache.kafka.coordinator.common.runtime.CoordinatorMetrics;
import org.apache.kafka.coordinator.common.runtime.CoordinatorRecord;
import org.apache.kafka.coordinator.common.runtime.CoordinatorRecordSerde;
import org.apache.kafka.coordinator.common.runtime.CoordinatorShard;
import org.apache.kafka.coordinator.common.runtime.CoordinatorShardBuilder;
import org.apache.kafka.coordinator.common.runtime.CoordinatorTimer;
import org.apache.kafka.coordinator.group.GroupConfigManager;
import org.apache.kafka.coordinator.group.GroupCoordinatorConfig;
import org.apache.kafka.coordinator.group.GroupCoordinatorRecordSerde;
import org.apache.kafka.coordinator.group.GroupCoordinatorShard;
import org.apache.kafka.coordinator.group.metrics.GroupCoordinatorMetrics;
import org.apache.kafka.coordinator.group.modern.share.ShareGroupConfig;
import org.apache.kafka.coordinator.share.ShareCoordinatorConfig;
import org.apache.kafka.coordinator.share.ShareCoordinatorRecordSerde;
import org.apache.kafka.coordinator.share.ShareCoordinatorShard;
import org.apache.kafka.coordinator.share.metrics.ShareCoordinatorMetrics;
import org.apache.kafka.timeline.SnapshotRegistry;

/**
 * Loads a segment of __consumer_offsets and one of __share_group_state into the coordinators of Kafka 4.3.1.
 * It prints each record and then each group as a line of JSON. It fails if Kafka refuses a record, or would
 * write other bytes for it.
 */
public class ReadRecords {
    public static void main(String[] args) throws Exception {
        var config = GroupCoordinatorConfig.fromProps(Map.of());
        var settings = new GroupConfigManager(Map.of(), config, ShareGroupConfig.fromProps(Map.of()));
        var builder = new GroupCoordinatorShard.Builder(config, settings);
        builder.withAuthorizerPlugin(Optional.empty());
        GroupCoordinatorShard groups = build(builder, new GroupCoordinatorMetrics());
        load("groups", args[0], new GroupCoordinatorRecordSerde(), groups);
        for (var group : groups.listGroups(List.of(), List.of(), Long.MAX_VALUE)) {
            System.out.println(JsonNodeFactory.instance.objectNode()
                .put("group", group.groupId()).put("state", group.groupType() + " " + group.groupState()));
        }
        var shareConfig = new ShareCoordinatorConfig(new AbstractConfig(ShareCoordinatorConfig.CONFIG_DEF, Map.of(), false));
        load("shares", args[1], new ShareCoordinatorRecordSerde(), build(new ShareCoordinatorShard.Builder(shareConfig), new ShareCoordinatorMetrics()));
        System.exit(0);
    }

    @SuppressWarnings("unchecked")
    static <S extends CoordinatorShard<CoordinatorRecord>> S build(CoordinatorShardBuilder<S, CoordinatorRecord> builder, CoordinatorMetrics metrics) {
        var log = new LogContext();
        return (S) builder.withLogContext(log).withSnapshotRegistry(new SnapshotRegistry(log)).withTime(Time.SYSTEM)
            .withTimer(idle(CoordinatorTimer.class)).withExecutor(idle(CoordinatorExecutor.class))
            .withCoordinatorMetrics(metrics).withTopicPartition(new TopicPartition("state", 0)).build();
    }

    static <T> T idle(Class<T> type) {
        return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, (proxy, method, arguments) -> null));
    }

    static void load(String log, String segment, CoordinatorRecordSerde serde, CoordinatorShard<CoordinatorRecord> shard) throws Exception {
        for (var raw : FileRecords.open(new File(segment), false).records()) {
            CoordinatorRecord record = serde.deserialize(raw.key(), raw.value());
            ObjectNode line = JsonNodeFactory.instance.objectNode().put("log", log).put("type", record.key().apiKey());
            boolean ofGroups = log.equals("groups");
            line.set("key", ofGroups
                ? org.apache.kafka.coordinator.group.generated.CoordinatorRecordJsonConverters.writeRecordKeyAsJson(record.key())
                : org.apache.kafka.coordinator.share.generated.CoordinatorRecordJsonConverters.writeRecordKeyAsJson(record.key()));
            var value = record.value();
            if (value != null) {
                line.set("value", ofGroups
                    ? org.apache.kafka.coordinator.group.generated.CoordinatorRecordJsonConverters.writeRecordValueAsJson(value.message(), value.version())
                    : org.apache.kafka.coordinator.share.generated.CoordinatorRecordJsonConverters.writeRecordValueAsJson(value.message(), value.version()));
            }
            System.out.println(line);
            if (!same(raw.key(), serde.serializeKey(record)) || !same(raw.value(), serde.serializeValue(record))) {
                throw new IllegalStateException("Kafka writes other bytes for the record at offset " + raw.offset());
            }
            shard.replay(raw.offset(), -1, (short) -1, record);
        }
    }

    static boolean same(ByteBuffer ours, byte[] kafkas) {
        return Arrays.equals(ours == null ? null : Utils.toArray(ours), kafkas);
    }
}
