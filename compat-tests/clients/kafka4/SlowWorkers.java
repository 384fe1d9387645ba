import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/**
 * Runs workers of the queue "workers" with jobs of 20 ms. Each prints its number and the offset of each job.
 *
 * <p>usage: SlowWorkers BOOTSTRAP WORKERS implicit|explicit
 */
public class SlowWorkers {
    public static void main(String[] args) {
        for (int i = 0; i < Integer.parseInt(args[1]); i++) {
            int worker = i;
            new Thread(() -> work(args[0], worker, args[2])).start();
        }
    }

    static void work(String bootstrap, int worker, String mode) {
        Map<String, Object> config = Map.of("bootstrap.servers", bootstrap, "group.id", "workers", "share.acknowledgement.mode", mode);
        try (var consumer = new KafkaShareConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.subscribe(List.of("jobs"));
            while (true) {
                for (var job : consumer.poll(Duration.ofSeconds(1))) {
                    Thread.sleep(20);
                    System.out.println("done " + worker + " " + job.offset());
                    if (mode.equals("explicit")) {
                        consumer.acknowledge(job);
                    }
                }
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
