import static java.nio.charset.StandardCharsets.UTF_8;

import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;

/**
 * Produces records with headers, or reads partitions to their end and prints the keys of each in one line.
 * Usage: RelayClient BOOTSTRAP produce TOPIC "KEY NAME=VALUE..."... | RelayClient BOOTSTRAP read "TOPIC OFFSET ISOLATION FETCH-BYTES"...
 */
public class RelayClient {
    public static void main(String[] args) throws Exception {
        List<String> rest = List.of(args).subList(2, args.length);
        if (args[1].equals("produce")) produce(args[0], rest.get(0), rest.subList(1, rest.size()));
        else for (String reading : rest) read(args[0], reading.split(" "));
    }

    static void produce(String bootstrap, String topic, List<String> messages) throws Exception {
        try (var producer = new KafkaProducer<>(Map.<String, Object>of("bootstrap.servers", bootstrap), new StringSerializer(), new StringSerializer())) {
            for (String message : messages) {
                String[] words = message.split(" ");
                var record = new ProducerRecord<>(topic, words[0], "value");
                for (int i = 1; i < words.length; i++) record.headers().add(words[i].split("=")[0], words[i].split("=")[1].getBytes(UTF_8));
                producer.send(record).get();
            }
        }
    }

    static void read(String bootstrap, String[] reading) {
        Map<String, Object> config = Map.of("bootstrap.servers", bootstrap, "isolation.level", reading[2], "max.partition.fetch.bytes", reading[3],
            "fetch.max.wait.ms", 10, "auto.offset.reset", "none");
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new ByteArrayDeserializer())) {
            var partition = new TopicPartition(reading[0], 0);
            consumer.assign(List.of(partition));
            consumer.seek(partition, Long.parseLong(reading[1]));
            long end = consumer.endOffsets(List.of(partition)).get(partition);
            StringBuilder keys = new StringBuilder("keys:");
            while (consumer.position(partition) < end) consumer.poll(Duration.ofMillis(20)).forEach(r -> keys.append(" ").append(r.key()));
            System.out.println(keys);
        }
    }
}
