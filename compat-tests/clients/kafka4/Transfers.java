import java.io.FileOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.time.Duration;
import java.util.Map;
import java.util.Random;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.Producer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Transfers amounts between accounts in transactions, like the worker in cluster/txnworker_test.go, which describes
 * the environment and the output. The argument is the number of accounts.
 */
public class Transfers {
    static final String ID = System.getenv("CLUSTER_WORKER_ID");
    static final int PER_ID = Integer.parseInt(System.getenv("CLUSTER_WORKER_PER_ID"));
    static final Random RANDOM = new Random();
    static volatile boolean done, slow;
    static PrintStream outcomes;
    static int accounts, attempts;

    public static void main(String[] args) throws Exception {
        accounts = Integer.parseInt(args[0]);
        outcomes = new PrintStream(new FileOutputStream("/dev/fd/3"), true);
        new Thread(() -> {
            try {
                for (int command; (command = System.in.read()) >= 0; ) slow = command == 's';
            } catch (IOException e) {
                e.printStackTrace();
            }
            done = true;
        }).start();
        while (!done) {
            String id = transactionalId();
            Producer<String, String> producer = new KafkaProducer<>(Map.of(
                "bootstrap.servers", System.getenv("CLUSTER_WORKER_BROKERS"), "transactional.id", id, "transaction.timeout.ms", 10_000,
                "request.timeout.ms", 3000, "delivery.timeout.ms", 10_000, "max.block.ms", 15_000, "retry.backoff.ms", 20, "linger.ms", 0),
                new StringSerializer(), new StringSerializer());
            try {
                producer.initTransactions();
                while (!done && id.equals(transactionalId())) transfer(producer);
            } catch (KafkaException | IllegalStateException e) {
                System.out.println("a new producer follows: " + e + ", " + e.getCause());
            } finally {
                producer.close(Duration.ZERO);
            }
        }
        System.exit(0);
    }

    static String transactionalId() { return PER_ID == 0 ? ID : ID + "-" + attempts / PER_ID; }

    static void transfer(Producer<String, String> producer) throws InterruptedException {
        if (slow) Thread.sleep(25); // not within the transaction, whose end must race with its records
        producer.beginTransaction();
        String name = ID + "." + System.getenv("CLUSTER_WORKER_LIFE") + "." + ++attempts;
        int from = RANDOM.nextInt(accounts), to = (from + 1 + RANDOM.nextInt(accounts - 1)) % accounts, amount = 1 + RANDOM.nextInt(100);
        try {
            producer.send(new ProducerRecord<>("accounts", from, name, Integer.toString(-amount)));
            producer.send(new ProducerRecord<>("accounts", to, name, Integer.toString(amount)));
            if (attempts % 3 != 0) {
                producer.commitTransaction();
                outcomes.println("committed " + name + " 2");
                return;
            }
            if (attempts % 2 == 0) producer.flush(); // other aborts race with their records
        } catch (TimeoutException e) {
            throw e; // the result is unknown
        } catch (KafkaException e) {
            System.out.println("aborting " + name + ": " + e + ", " + e.getCause());
        }
        producer.abortTransaction();
        outcomes.println("aborted " + name + " 2");
    }
}
