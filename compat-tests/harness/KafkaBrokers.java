import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Semaphore;
import kafka.server.KafkaConfig;
import kafka.server.KafkaServer;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.server.metrics.KafkaYammerMetrics;
import scala.Option;
import sun.misc.Signal;

/**
 * Runs Kafka brokers one after the other. Each input line has the path of a server.properties.
 *
 * <p>SIGTERM stops the broker, once it has started. SIGUSR1 does the same without a controlled shutdown. Then the JVM
 * prints its argument as a line, and waits for the next path. It exits instead if the broker has left a thread behind.
 */
public class KafkaBrokers {
    /** Java and the library for metrics start these threads once, and never end them. */
    static final List<String> LASTING_THREADS = List.of("metrics-meter-tick-thread", "ForkJoinPool.commonPool", "process reaper");

    static final Semaphore stop = new Semaphore(0);
    static volatile boolean skipControlledShutdown;

    public static void main(String[] args) {
        Signal.handle(new Signal("TERM"), signal -> stop.release());
        Signal.handle(new Signal("USR1"), signal -> {
            skipControlledShutdown = true;
            stop.release();
        });
        Set<Thread> own = Thread.getAllStackTraces().keySet();
        try (var in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8))) {
            for (String path; (path = in.readLine()) != null; ) {
                run(path);
                if (!otherThreadsEnd(own)) break;
                reset();
                System.err.println(args[0]);
            }
        } catch (Throwable e) {
            e.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
        Runtime.getRuntime().halt(0);
    }

    static void run(String path) throws Exception {
        var config = new KafkaConfig(Utils.loadProps(path), false) {
            @Override
            public Boolean controlledShutdownEnable() {
                return !skipControlledShutdown && super.controlledShutdownEnable();
            }

            /** The cleaner clears its whole buffer in each pass. The default has 128 MiB, and this one holds 600,000 keys. */
            @Override
            public Long logCleanerDedupeBufferSize() {
                return originals().containsKey("log.cleaner.dedupe.buffer.size") ? super.logCleanerDedupeBufferSize() : 16L << 20;
            }
        };
        var server = new KafkaServer(config, Time.SYSTEM, Option.empty(), false);
        server.startup();
        stop.acquire();
        server.shutdown();
    }

    static boolean otherThreadsEnd(Set<Thread> own) throws InterruptedException {
        for (Thread thread : Thread.getAllStackTraces().keySet()) {
            if (own.contains(thread) || LASTING_THREADS.stream().anyMatch(thread.getName()::startsWith)) continue;
            thread.join(4000);
            if (thread.isAlive()) {
                System.err.println("the JVM exits, because the broker has left the thread " + thread.getName());
                return false;
            }
        }
        return true;
    }

    /** Frees the memory of the stopped broker. The global metrics still refer to it. */
    static void reset() {
        var metrics = KafkaYammerMetrics.defaultRegistry();
        metrics.allMetrics().keySet().forEach(metrics::removeMetric);
        System.gc();
        skipControlledShutdown = false;
    }
}
