import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Takes jobs from the queue "workers". See ../README.md. */
public class Worker {
    private record JobId(int partition, long offset) {}

    private static volatile boolean stopping;

    public static void main(String[] args) throws InterruptedException {
        Map<String, Object> config = Map.of(
            "bootstrap.servers", System.getenv().getOrDefault("BROKERS", "127.0.0.1:9092"),
            "group.id", "workers",
            "share.acknowledgement.mode", "explicit",
            "share.acquire.mode", "record_limit",
            "max.poll.records", 1); // with more, renewals need their own commitSync: see "Run long jobs" in docs/guides/queues.md
        var closed = new CountDownLatch(1);
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            stopping = true;
            try {
                closed.await();
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
        }));
        // Jobs run in another thread, so that this one can poll and renew their locks.
        var executor = Executors.newSingleThreadExecutor();
        var running = new HashMap<JobId, Future<?>>();
        try (var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("jobs"));
            while (!stopping || !running.isEmpty()) {
                // A poll also returns the jobs that were renewed.
                for (var job : consumer.poll(Duration.ofSeconds(1))) {
                    var id = new JobId(job.partition(), job.offset());
                    if (!stopping) {
                        running.computeIfAbsent(id, unused -> executor.submit(() -> work(job)));
                    }
                    // Keep a job that has not begun until closing gives it back. A release would count as a failure.
                    var type = running.containsKey(id) ? outcome(running.get(id)) : AcknowledgeType.RENEW;
                    if (type != AcknowledgeType.RENEW) {
                        running.remove(id);
                    }
                    consumer.acknowledge(job, type);
                }
                consumer.commitSync().forEach((partition, error) -> error.ifPresent(e -> {
                    System.err.println("an acknowledgement failed, so a job may run again: " + e);
                    running.keySet().removeIf(id -> id.partition() == partition.partition());
                }));
            }
        } finally {
            executor.shutdownNow();
            closed.countDown();
        }
    }

    /** Waits up to a second for a job, and returns its acknowledgement. */
    private static AcknowledgeType outcome(Future<?> job) throws InterruptedException {
        try {
            job.get(1, TimeUnit.SECONDS);
            return AcknowledgeType.ACCEPT;
        } catch (ExecutionException e) {
            return AcknowledgeType.RELEASE; // it comes again after a wait, or becomes a dead letter
        } catch (TimeoutException e) {
            return AcknowledgeType.RENEW;
        }
    }

    private static Void work(ConsumerRecord<String, String> job) throws InterruptedException {
        String text = job.value() == null ? "" : job.value();
        if (text.contains("slow")) {
            Thread.sleep(4000);
        }
        if (text.contains("broken")) {
            System.out.println("failed " + text + ", delivery " + job.deliveryCount().orElseThrow());
            throw new IllegalStateException("the job is broken");
        }
        System.out.println("done " + text);
        return null;
    }
}
