import java.io.FileOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalTime;
import java.time.temporal.ChronoUnit;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * The Java client of the scenario outages. ../outageclient.go describes its task, its pauses and its output.
 *
 * <p>usage: OutageClient BROKERS TOPIC TRANSACTION_TOPIC GROUPS TRANSACTIONAL_IDS JOBS LOWERED SLOWDOWN
 */
public class OutageClient {
    static final Map<String, Object> LOWERED = Map.of(
        "request.timeout.ms", "3000",
        "socket.connection.setup.timeout.ms", "1000",
        "socket.connection.setup.timeout.max.ms", "3000");

    static final Map<String, Object> common = new HashMap<>();
    static PrintStream steps;
    static int slowdown;

    interface Call {
        void run(String begin) throws Exception;
    }

    public static void main(String[] args) throws IOException {
        steps = new PrintStream(new FileOutputStream("/dev/fd/3"), true);
        slowdown = Integer.parseInt(args[7]);
        common.put("bootstrap.servers", args[0]);
        if (Boolean.parseBoolean(args[6])) {
            common.putAll(LOWERED);
        }
        String topic = args[1];
        String[] groups = args[3].split(",");
        var producer = producer(common);
        for (int i = 0; i < groups.length; i++) {
            int lane = i;
            repeat("produce", lane, 100, begin -> producer.send(new ProducerRecord<>(topic, lane, null, begin)).get());
            var committer = consumer(groups[lane]);
            repeat("commit", lane, 200, begin -> committer.commitSync(Map.of(new TopicPartition(topic, lane), new OffsetAndMetadata(0))));
            transact(args[2], lane, args[4].split(",")[lane]);
        }
        consume(topic);
        if (Boolean.parseBoolean(args[5])) {
            work(topic);
        }
    }

    static Map<String, Object> with(String name, String value) {
        var config = new HashMap<>(common);
        config.put(name, value);
        return config;
    }

    static KafkaProducer<String, String> producer(Map<String, Object> config) {
        return new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
    }

    static KafkaConsumer<String, String> consumer(String group) {
        return new KafkaConsumer<>(with("group.id", group), new StringDeserializer(), new StringDeserializer());
    }

    static void transact(String topic, int lane, String id) {
        var producer = new AtomicReference<KafkaProducer<String, String>>();
        repeat("transaction", lane, 500, begin -> {
            try {
                if (producer.get() == null) {
                    producer.set(producer(with("transactional.id", id)));
                    producer.get().initTransactions();
                }
                producer.get().beginTransaction();
                producer.get().send(new ProducerRecord<>(topic, lane, null, begin));
                producer.get().commitTransaction();
            } catch (RuntimeException e) {
                producer.getAndSet(null).close(Duration.ZERO);
                throw e;
            }
        });
    }

    static void consume(String topic) {
        var consumer = consumer(topic + "-consumers");
        consumer.subscribe(List.of(topic));
        loop("consume", 0, begin -> consumer.poll(Duration.ofSeconds(1)).forEach(r -> report("consume", r.partition(), r.value())));
    }

    static void work(String topic) {
        var worker = new KafkaShareConsumer<>(with("group.id", topic + "-workers"), new StringDeserializer(), new StringDeserializer());
        worker.subscribe(List.of(topic));
        loop("job", 0, begin -> {
            var jobs = worker.poll(Duration.ofSeconds(1));
            try {
                worker.commitSync();
            } finally {
                jobs.forEach(job -> report("job", job.partition(), job.value()));
            }
        });
    }

    static void report(String operation, int lane, String begin) {
        steps.print(operation + " " + lane + " " + begin + "\n");
    }

    static void repeat(String operation, int lane, int pauseMillis, Call call) {
        loop(operation, pauseMillis, begin -> {
            call.run(begin);
            report(operation, lane, begin);
        });
    }

    /** Starts a thread that repeats a call. After a failure, the next call has the same begin. */
    static void loop(String operation, int pauseMillis, Call call) {
        new Thread(() -> {
            try {
                while (true) {
                    String begin = Long.toString(ChronoUnit.MICROS.between(Instant.EPOCH, Instant.now()));
                    while (!succeeds(operation, call, begin)) {
                        Thread.sleep(100);
                    }
                    Thread.sleep(pauseMillis * slowdown);
                }
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
        }).start();
    }

    static boolean succeeds(String operation, Call call, String begin) {
        try {
            call.run(begin);
            return true;
        } catch (Exception e) {
            System.err.println(LocalTime.now() + " " + operation + " " + e);
            return false;
        }
    }
}
