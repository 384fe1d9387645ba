import java.lang.reflect.Field;
import java.util.Collection;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.function.Consumer;
import org.apache.kafka.clients.consumer.ShareConsumer;
import org.apache.kafka.common.TopicIdPartition;
import org.apache.kafka.common.message.ShareFetchResponseData.PartitionData;
import org.apache.kafka.common.requests.ShareFetchResponse;

/**
 * Reports each delivery when it reaches a share consumer. The client fetches ahead if a response arrives just when a poll
 * begins. It has no hook for responses, so this queue replaces the one in its fetch buffer.
 */
@SuppressWarnings("serial")
class Arrivals extends ConcurrentLinkedQueue<Object> {
    private final Consumer<String> report;

    private Arrivals(Consumer<String> report) { this.report = report; }

    /** Calls report with "PARTITION OFFSET COUNT" for each delivery. The consumer must not have polled yet. */
    static void watch(ShareConsumer<?, ?> consumer, Consumer<String> report) {
        try {
            Object buffer = read(read(consumer, "delegate"), "fetchBuffer");
            field(buffer, "completedFetches").set(buffer, new Arrivals(report));
        } catch (ReflectiveOperationException e) {
            throw new IllegalStateException(e);
        }
    }

    @Override
    public boolean addAll(Collection<?> fetches) {
        try {
            for (Object fetch : fetches) reportAll((TopicIdPartition) read(fetch, "partition"), (PartitionData) read(fetch, "partitionData"));
        } catch (ReflectiveOperationException e) {
            throw new IllegalStateException(e);
        }
        return super.addAll(fetches);
    }

    private void reportAll(TopicIdPartition partition, PartitionData data) {
        for (var batch : ShareFetchResponse.recordsOrFail(data).batches()) {
            if (batch.isControlBatch()) continue;
            for (var acquired : data.acquiredRecords()) {
                long last = Math.min(batch.lastOffset(), acquired.lastOffset());
                for (long offset = Math.max(batch.baseOffset(), acquired.firstOffset()); offset <= last; offset++) {
                    report.accept(partition.topicPartition() + " " + offset + " " + acquired.deliveryCount());
                }
            }
        }
    }

    private static Object read(Object owner, String name) throws ReflectiveOperationException {
        return field(owner, name).get(owner);
    }

    private static Field field(Object owner, String name) throws NoSuchFieldException {
        Field field = owner.getClass().getDeclaredField(name);
        field.setAccessible(true);
        return field;
    }
}
