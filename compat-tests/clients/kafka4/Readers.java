import java.io.*;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * Runs plain members of consumer groups and share groups, each in a thread. cluster/readers_test.go describes the commands
 * and the events. Usage: Readers BOOTSTRAP JOURNAL
 */
public class Readers {
    static final Set<String> stopped = ConcurrentHashMap.newKeySet();
    static FileOutputStream journal;

    public static void main(String[] args) throws IOException {
        journal = new FileOutputStream(args[1], true);
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line; (line = in.readLine()) != null; ) {
            String[] words = line.split(" ");
            if (words[0].equals("stop")) {
                stopped.add(words[1]);
                continue;
            }
            stopped.remove(words[1]);
            new Thread(new Member(args[0], words[1], words[2], List.of(words[3].split(",")), words[4].equals("true"))).start();
        }
        System.exit(0);
    }

    record Member(String bootstrap, String group, String client, List<String> topics, boolean quick) implements Runnable {
        public void run() {
            Map<String, Object> config = new HashMap<>(Map.of("bootstrap.servers", bootstrap, "group.id", group,
                "key.deserializer", StringDeserializer.class, "value.deserializer", StringDeserializer.class));
            if (quick) config.putAll(Map.of("reconnect.backoff.max.ms", 200, "retry.backoff.max.ms", 200));
            try {
                if (client.endsWith("-queue")) share(config);
                else consume(config);
                say("closed");
            } catch (RuntimeException e) {
                e.printStackTrace();
                say("failed " + e);
            }
        }

        void consume(Map<String, Object> config) {
            if (quick) config.putAll(Map.of("isolation.level", "read_committed", "session.timeout.ms", 3000, "heartbeat.interval.ms", 300,
                "auto.commit.interval.ms", 200));
            try (Consumer<String, String> consumer = new KafkaConsumer<>(config)) {
                consumer.subscribe(topics);
                pollUntilStopped(consumer::poll);
            }
        }

        void share(Map<String, Object> config) {
            try (ShareConsumer<String, String> consumer = new KafkaShareConsumer<>(config)) {
                consumer.subscribe(topics);
                pollUntilStopped(consumer::poll);
            }
        }

        void pollUntilStopped(Function<Duration, ConsumerRecords<String, String>> poll) {
            while (!stopped.contains(group)) {
                for (ConsumerRecord<String, String> r : poll.apply(Duration.ofMillis(200))) say("got " + r.value());
            }
        }

        void say(String event) {
            try {
                journal.write((group + " " + event.replace('\n', ' ') + "\n").getBytes(StandardCharsets.UTF_8));
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }
    }
}
