import java.util.Random;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.common.metrics.MetricConfig;
import org.apache.kafka.common.metrics.Quota;
import org.apache.kafka.common.metrics.stats.Rate;
import org.apache.kafka.common.metrics.stats.TokenBucket;

/**
 * Records what Kafka's own classes compute, for rate_test.go. Run it with Kafka's jars:
 * java -cp 'JARS/*' Record.java > kafka-3.9.2.txt
 */
public class Record {
    public static void main(String[] args) {
        Random random = new Random(1);
        int[][] windows = {{11, 1}, {2, 1}, {3, 5}, {1, 1}};
        for (int[] w : windows) {
            MetricConfig config = new MetricConfig().samples(w[0]).timeWindow(w[1], TimeUnit.SECONDS).quota(Quota.upperBound(5));
            System.out.println("window " + w[0] + " " + w[1]);
            Rate rate = new Rate();
            TokenBucket bucket = new TokenBucket();
            long now = 1_000_000;
            for (int i = 0; i < 150; i++) {
                now += pause(random, w);
                double amount = random.nextInt(1000);
                double tokens = random.nextInt(20);
                rate.record(config, amount, now);
                bucket.record(config, tokens, now);
                System.out.println(now + " " + amount + " " + rate.measure(config, now) + " " + rate.windowSize(config, now)
                    + " " + tokens + " " + bucket.measure(config, now));
            }
        }
    }

    /** Mostly short pauses, and some around the length of a sample and of the whole window. */
    private static long pause(Random random, int[] w) {
        switch (random.nextInt(10)) {
            case 0: return 0;
            case 1: return w[1] * 1000L;
            case 2: return w[0] * w[1] * 1000L - random.nextInt(3);
            case 3: return random.nextInt(2 * w[0] * w[1] * 1000);
            default: return random.nextInt(w[1] * 700);
        }
    }
}
