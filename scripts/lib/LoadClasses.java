import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Makes the clients and their broker load the classes that most tests need. See archive-classes in scripts/kafka.
 *
 * <p>usage: LoadClasses BOOTSTRAP NEW-TOPIC
 */
public class LoadClasses {
    public static void main(String[] args) throws Exception {
        String name = args[1];
        Map<String, Object> config = Map.of("bootstrap.servers", args[0], "transactional.id", name, "group.id", name, "auto.offset.reset", "earliest");
        try (var admin = Admin.create(config);
             var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
             var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            admin.createTopics(List.of(new NewTopic(name, 1, (short) 1))).all().get();
            producer.initTransactions();
            producer.beginTransaction();
            producer.send(new ProducerRecord<>(name, "value"));
            producer.commitTransaction();
            consumer.subscribe(List.of(name));
            consumer.poll(Duration.ofMinutes(1));
            consumer.commitSync();
            admin.describeConsumerGroups(List.of(name)).all().get();
        }
    }
}
