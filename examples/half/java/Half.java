import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.Producer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** An order service that publishes an order if, and only if, its database has it. See ../README.md. */
public class Half {
    static final String BROKERS = System.getenv().getOrDefault("BROKERS", "127.0.0.1:9092");
    static final String RELAY_TOPIC = "orders.in", CHECK_TOPIC = "orders.in.checks", TARGET_TOPIC = "orders";
    static final List<String> FAULTS = List.of("pause-before-insert", "pause-before-commit", "crash-before-commit", "crash-after-commit");

    public static void main(String[] args) throws Exception {
        String command = args.length > 0 ? args[0] : "";
        if (command.equals("order") && (args.length == 2 || args.length == 3 && FAULTS.contains(args[2]))) {
            System.exit(order(args[1], args.length == 3 ? args[2] : "") ? 0 : 1);
        } else if (command.equals("answer") && args.length == 1) {
            answer();
        } else if (command.equals("consume") && args.length == 1) {
            consume();
        } else {
            System.err.println("usage: Half order ITEM [FAULT] | answer | consume");
            System.exit(1);
        }
    }

    /** Sends the half message, runs the local transaction, and sends the decision. Returns whether the order is placed. */
    static boolean order(String item, String fault) throws Exception {
        try (var db = openDatabase(); var producer = newProducer()) {
            String id = UUID.randomUUID().toString(); // a new id for each attempt
            send(producer, "half", id, new ProducerRecord<>(RELAY_TOPIC, id, item));
            db.setAutoCommit(false);
            try {
                simulate(fault, "pause-before-insert");
                execute(db, "INSERT INTO decisions VALUES (?, 'commit')", id); // fails if a check has rolled the id back
                execute(db, "INSERT INTO orders VALUES (?, ?)", id, item);
                simulate(fault, "pause-before-commit", "crash-before-commit");
                db.commit();
            } catch (SQLException e) {
                System.err.println("the transaction failed: " + e);
                db.rollback();
            }
            db.setAutoCommit(true);
            simulate(fault, "crash-after-commit");
            String action = decide(db, id); // after an error, only the database knows the outcome
            send(producer, action, id, new ProducerRecord<>(RELAY_TOPIC, id, null)); // the same key selects the same partition
            System.out.println(action + " " + id);
            return action.equals("commit");
        }
    }

    /**
     * Returns "commit" or "rollback". The result for an id never changes.
     *
     * <p>A missing row does not mean rollback, because the order's transaction may still be running. So this
     * inserts "rollback" first. The primary key lets only one of the two inserts succeed.
     */
    static String decide(Connection db, String id) throws SQLException {
        execute(db, "INSERT INTO decisions VALUES (?, 'rollback') ON CONFLICT DO NOTHING", id);
        try (var select = db.prepareStatement("SELECT action FROM decisions WHERE id = ?")) {
            select.setString(1, id);
            var row = select.executeQuery();
            row.next();
            return row.getString(1);
        }
    }

    /** Answers the broker's checks. Any number of instances can run. */
    static void answer() throws SQLException, InterruptedException {
        try (var db = openDatabase(); var producer = newProducer(); var consumer = subscribe(CHECK_TOPIC, "order-service")) {
            while (true) {
                for (var check : consumer.poll(Duration.ofSeconds(1))) {
                    String id = header(check, "relay.id");
                    int partition = Integer.parseInt(header(check, "relay.source").split(":")[1]); // topic:partition:offset
                    System.out.println("check " + id);
                    try {
                        String action = decide(db, id);
                        send(producer, action, id, new ProducerRecord<>(RELAY_TOPIC, partition, null, null));
                        System.out.println(action + " " + id);
                    } catch (SQLException | ExecutionException e) {
                        System.err.println("no answer, the broker will ask again: " + e);
                    }
                }
            }
        }
    }

    /** Prints the committed orders. It is an ordinary consumer. */
    static void consume() {
        try (var consumer = subscribe(TARGET_TOPIC, "shipping")) {
            while (true) {
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    System.out.println("ship " + header(record, "relay.id") + " " + record.value());
                }
            }
        }
    }

    static Connection openDatabase() throws SQLException {
        var db = DriverManager.getConnection("jdbc:sqlite:" + System.getenv().getOrDefault("DATABASE", "orders.db") + "?busy_timeout=30000");
        execute(db, "PRAGMA synchronous = EXTRA"); // a decision must survive a power failure
        execute(db, "CREATE TABLE IF NOT EXISTS orders (id TEXT PRIMARY KEY, item TEXT NOT NULL)");
        execute(db, "CREATE TABLE IF NOT EXISTS decisions (id TEXT PRIMARY KEY, action TEXT NOT NULL)");
        return db;
    }

    static void execute(Connection db, String sql, String... values) throws SQLException {
        try (var statement = db.prepareStatement(sql)) {
            for (int i = 0; i < values.length; i++) {
                statement.setString(i + 1, values[i]);
            }
            statement.execute();
        }
    }

    /** Returns a producer. By default it is idempotent and uses acks=all. */
    static Producer<String, String> newProducer() {
        return new KafkaProducer<>(Map.<String, Object>of("bootstrap.servers", BROKERS), new StringSerializer(), new StringSerializer());
    }

    /** Writes a record with the relay's headers, and waits for the acknowledgement. */
    static void send(Producer<String, String> producer, String action, String id, ProducerRecord<String, String> record)
            throws ExecutionException, InterruptedException {
        record.headers().add("relay.action", action.getBytes(UTF_8)).add("relay.id", id.getBytes(UTF_8));
        producer.send(record).get();
    }

    /** Returns a member of a group. It commits the records of a poll during a later poll. */
    static Consumer<String, String> subscribe(String topic, String group) {
        Map<String, Object> config = Map.of("bootstrap.servers", BROKERS, "group.id", group, "auto.offset.reset", "earliest");
        var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(topic));
        return consumer;
    }

    static String header(ConsumerRecord<?, ?> record, String name) {
        var header = record.headers().lastHeader(name);
        return header == null ? "" : new String(header.value(), UTF_8);
    }

    /** Crashes or pauses if the fault belongs to this place. Leave it out of a real service. */
    static void simulate(String fault, String... here) throws IOException {
        if (!List.of(here).contains(fault)) {
            return;
        }
        System.out.println(fault);
        if (fault.startsWith("crash")) {
            Runtime.getRuntime().halt(3);
        }
        System.in.read();
    }
}
