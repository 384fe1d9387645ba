import java.io.*;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.RebalanceInProgressException;
import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * Runs members of consumer groups and share groups, each in a thread. cluster/programs_test.go describes the commands
 * on standard input, and cluster/journal_test.go the events. Usage: Members BOOTSTRAP JOURNAL
 */
public class Members {
    static final Set<String> stopped = ConcurrentHashMap.newKeySet();
    static final Duration POLL = Duration.ofMillis(200);
    static FileOutputStream journal;

    public static void main(String[] args) throws IOException {
        journal = new FileOutputStream(args[1], true);
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line; (line = in.readLine()) != null; ) {
            String[] words = line.split(" ");
            if (words[0].equals("stop")) stopped.add(words[1]);
            else new Thread(new Member(args[0], words[1], words[2], words[3], words[4], words[5])).start();
        }
        System.exit(0);
    }

    record Member(String bootstrap, String name, String group, String topic, String mode, String instance)
        implements Runnable, ConsumerRebalanceListener {

        public void run() {
            Map<String, Object> config = new HashMap<>(Map.of("bootstrap.servers", bootstrap, "group.id", group, "client.id", name,
                "fetch.max.wait.ms", 200, "reconnect.backoff.max.ms", 200, "retry.backoff.max.ms", 200,
                "metadata.max.age.ms", 2000, "key.deserializer", StringDeserializer.class, "value.deserializer", StringDeserializer.class));
            try {
                if (mode.startsWith("share")) share(config);
                else consume(config);
                say("closed");
            } catch (RuntimeException e) {
                e.printStackTrace();
                say("failed " + e);
            }
        }

        void say(String event) {
            try {
                journal.write((group + " " + name + " " + event.replace('\n', ' ') + "\n").getBytes(StandardCharsets.UTF_8));
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }

        static String names(Collection<TopicPartition> partitions) {
            return partitions.stream().map(Object::toString).collect(Collectors.joining(" "));
        }

        public void onPartitionsAssigned(Collection<TopicPartition> partitions) { say("assigned " + names(partitions)); }

        public void onPartitionsRevoked(Collection<TopicPartition> partitions) { say("revoked " + names(partitions)); }

        public void onPartitionsLost(Collection<TopicPartition> partitions) { say("lost " + names(partitions)); }

        void consume(Map<String, Object> config) {
            config.putAll(Map.of("enable.auto.commit", false, "auto.offset.reset", "earliest"));
            config.putAll(switch (mode) {
                case "eager", "cooperative" -> Map.of("heartbeat.interval.ms", 200, "partition.assignment.strategy",
                    (mode.equals("eager") ? RangeAssignor.class : CooperativeStickyAssignor.class).getName());
                default -> Map.of("group.protocol", "consumer", "group.remote.assignor", mode);
            });
            if (!instance.equals("-")) config.put("group.instance.id", instance);
            try (Consumer<String, String> consumer = new KafkaConsumer<>(config)) {
                if (topic.startsWith("^")) consumer.subscribe(new SubscriptionPattern(topic), this);
                else consumer.subscribe(List.of(topic), this);
                for (boolean uncommitted = false; !stopped.contains(name); ) {
                    ConsumerRecords<String, String> records = consumer.poll(POLL);
                    for (ConsumerRecord<String, String> r : records) say("read " + r.topic() + "-" + r.partition() + " " + r.offset());
                    uncommitted |= !records.isEmpty();
                    try {
                        if (uncommitted) consumer.commitSync();
                        uncommitted = false;
                    } catch (RebalanceInProgressException | CommitFailedException | RetriableException e) {
                        say("warning " + e);
                    }
                }
            }
        }

        void share(Map<String, Object> config) {
            config.putAll(Map.of("share.acknowledgement.mode", "explicit", "max.poll.records", 10,
                "share.acquire.mode", mode.equals("share-limit") ? "record_limit" : "batch_optimized"));
            Set<String> renewed = new HashSet<>(); // poll returns a renewed record once more
            try (ShareConsumer<String, String> consumer = new KafkaShareConsumer<>(config)) {
                Arrivals.watch(consumer, delivery -> say("fetched " + delivery + " " + System.currentTimeMillis()));
                consumer.subscribe(List.of(topic));
                for (boolean holdsRenewed = false; !stopped.contains(name); ) {
                    ConsumerRecords<String, String> records = consumer.poll(POLL);
                    if (!records.isEmpty()) holdsRenewed = acknowledge(consumer, records, renewed);
                    else if (holdsRenewed) throw new IllegalStateException("poll has not returned a renewed record");
                }
            }
        }

        /** Acknowledges records, and waits for the responses. Returns whether a leader has confirmed a renewal. */
        boolean acknowledge(ShareConsumer<String, String> consumer, ConsumerRecords<String, String> records, Set<String> renewed) {
            List<ConsumerRecord<String, String>> renewals = new ArrayList<>();
            for (ConsumerRecord<String, String> r : records) {
                int count = r.deliveryCount().orElseThrow();
                String delivery = r.topic() + "-" + r.partition() + " " + r.offset() + " " + count;
                String verb = switch (r.value().split(" ")[0]) {
                    case "retry" -> count == 1 ? "release" : "accept";
                    case "renew" -> renewed.add(delivery) ? "renew" : "accept";
                    case "poison" -> "release";
                    case "reject" -> "reject";
                    default -> "accept";
                };
                say("got " + delivery + " " + verb + " " + System.currentTimeMillis());
                if (verb.equals("renew")) renewals.add(r);
                else consumer.acknowledge(r, AcknowledgeType.valueOf(verb.toUpperCase(Locale.ROOT)));
            }
            say("acknowledging " + System.currentTimeMillis());
            Map<TopicPartition, Optional<KafkaException>> results = new HashMap<>();
            // Client 4.3.1 loses the renewals of a commitSync if the leader that responds last has got none. Then poll
            // never returns a record again. So renewals get their own commit if several leaders may be involved.
            if (records.partitions().size() > 1) commit(consumer, results);
            renewals.forEach(r -> consumer.acknowledge(r, AcknowledgeType.RENEW));
            commit(consumer, results);
            for (TopicPartition p : records.partitions()) {
                Optional<KafkaException> error = results.computeIfAbsent(p, unused -> Optional.of(new KafkaException("no result")));
                say(error.isEmpty() ? "confirmed " + p : "unconfirmed " + p + " " + error.get());
            }
            return renewals.stream().anyMatch(r -> results.get(new TopicPartition(r.topic(), r.partition())).isEmpty());
        }

        /** Adds the results of a commit. A partition keeps its first error. */
        static void commit(ShareConsumer<String, String> consumer, Map<TopicPartition, Optional<KafkaException>> results) {
            consumer.commitSync().forEach((p, error) -> results.merge(p.topicPartition(), error, (first, next) -> first.or(() -> next)));
        }
    }
}
