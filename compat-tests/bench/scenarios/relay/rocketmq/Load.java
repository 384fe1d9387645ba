import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;

/**
 * Sends and consumes the benchmark's messages with RocketMQ's client. The argument is the name server.
 *
 * <p>Each line of the input is a turn: its number, the messages, the senders, the delay in ms, and the
 * messages a second or 0. Without a delay, the messages are transactional. When all have arrived, it prints
 * "done TURN late MS early COUNT". MS is the lateness of timers at p99.
 */
public class Load {
    private static final String TOPIC = "orders";
    private static final int MESSAGE_BYTES = 1024;

    /** The messages of one turn that have arrived. */
    private static final class Arrivals {
        final int turn;
        final boolean[] seen;
        final long[] lateMs;
        final CountDownLatch missing;

        Arrivals(int turn, int messages) {
            this.turn = turn;
            seen = new boolean[messages];
            lateMs = new long[messages];
            missing = new CountDownLatch(messages);
        }

        /** Ignores duplicates, because RocketMQ delivers at least once. */
        synchronized void add(ByteBuffer body, long nowMs) {
            int of = body.getInt();
            int number = body.getInt();
            if (of == turn && !seen[number]) {
                seen[number] = true;
                lateMs[number] = nowMs - body.getLong();
                missing.countDown();
            }
        }
    }

    private static volatile Arrivals arrivals;

    public static void main(String[] args) {
        try {
            TransactionMQProducer producer = startProducer(args[0]);
            startConsumer(args[0]);
            System.out.println("ready");
            for (Scanner in = new Scanner(System.in); in.hasNextInt(); ) {
                run(producer, in.nextInt(), in.nextInt(), in.nextInt(), in.nextInt(), in.nextInt());
            }
        } catch (Exception e) {
            e.printStackTrace();
        }
        Runtime.getRuntime().halt(1); // the client's threads would keep the process alive
    }

    private static TransactionMQProducer startProducer(String nameServer) throws Exception {
        TransactionMQProducer producer = new TransactionMQProducer("senders");
        producer.setNamesrvAddr(nameServer);
        producer.setSendMsgTimeout(60_000);
        producer.setTransactionListener(new TransactionListener() {
            @Override
            public LocalTransactionState executeLocalTransaction(Message message, Object argument) {
                return LocalTransactionState.COMMIT_MESSAGE;
            }

            @Override
            public LocalTransactionState checkLocalTransaction(MessageExt message) {
                return LocalTransactionState.COMMIT_MESSAGE;
            }
        });
        producer.start();
        // The broker registers itself and its new topics with the name server in the background.
        for (int attempts = 1; ; attempts++) {
            try {
                producer.createTopic(producer.getCreateTopicKey(), TOPIC, 1, Map.of());
                producer.fetchPublishMessageQueues(TOPIC);
                return producer;
            } catch (MQClientException e) {
                if (attempts == 300) {
                    throw e;
                }
                Thread.sleep(200);
            }
        }
    }

    private static void startConsumer(String nameServer) throws Exception {
        DefaultMQPushConsumer consumer = new DefaultMQPushConsumer("readers");
        consumer.setNamesrvAddr(nameServer);
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.setConsumeMessageBatchMaxSize(consumer.getPullBatchSize());
        consumer.subscribe(TOPIC, "*");
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            long nowMs = System.currentTimeMillis();
            messages.forEach(m -> arrivals.add(ByteBuffer.wrap(m.getBody()), nowMs));
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
        consumer.start();
    }

    private static void run(TransactionMQProducer producer, int turn, int messages, int senders, int delayMs, int rate) throws Exception {
        arrivals = new Arrivals(turn, messages);
        AtomicInteger next = new AtomicInteger();
        long begin = System.nanoTime();
        List<Callable<Void>> tasks = new ArrayList<>();
        for (int i = 0; i < senders; i++) {
            tasks.add(() -> {
                for (int number; (number = next.getAndIncrement()) < messages; ) {
                    if (rate > 0) {
                        TimeUnit.NANOSECONDS.sleep(begin + number * 1_000_000_000L / rate - System.nanoTime());
                    }
                    send(producer, turn, number, delayMs);
                }
                return null;
            });
        }
        ExecutorService threads = Executors.newFixedThreadPool(senders);
        for (Future<Void> sent : threads.invokeAll(tasks)) {
            sent.get();
        }
        threads.shutdown();
        if (!arrivals.missing.await(2, TimeUnit.MINUTES)) {
            throw new IllegalStateException(arrivals.missing.getCount() + " messages have not arrived");
        }
        long[] late = Arrays.stream(arrivals.lateMs).sorted().toArray();
        long early = Arrays.stream(late).filter(ms -> ms < 0).count();
        System.out.println("done " + turn + " late " + late[(int) Math.ceil(0.99 * messages) - 1] + " early " + early);
    }

    private static void send(TransactionMQProducer producer, int turn, int number, int delayMs) throws Exception {
        long dueMs = System.currentTimeMillis() + delayMs + ThreadLocalRandom.current().nextInt(delayMs + 1);
        Message message = new Message(TOPIC, ByteBuffer.allocate(MESSAGE_BYTES).putInt(turn).putInt(number).putLong(dueMs).array());
        if (delayMs == 0) {
            producer.sendMessageInTransaction(message, null);
        } else {
            message.setDeliverTimeMs(dueMs);
            producer.send(message);
        }
    }
}
