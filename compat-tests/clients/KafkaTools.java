import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.lang.reflect.InvocationTargetException;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import org.apache.kafka.common.utils.Exit;

/**
 * Runs Kafka's tools one after the other, which is faster than a JVM for each. Each input line has a class and its
 * arguments, separated by tabs. After the tool's output comes a line with END and the exit code.
 */
public class KafkaTools {
    static class Ended extends Error {
        Ended() {
            super(null, null, false, false);
        }
    }

    /** The code of the tool's first exit. Some tools catch Ended, and exit again with 1. */
    static volatile Integer exit;

    public static void main(String[] args) throws Exception {
        System.setErr(System.out); // before a tool keeps it
        Exit.setExitProcedure((code, message) -> {
            if (exit == null) exit = code;
            throw new Ended();
        });
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line; (line = in.readLine()) != null; ) {
            String[] words = line.split("\t", -1);
            int code = 0;
            exit = null;
            try {
                Class.forName(words[0]).getMethod("main", String[].class).invoke(null, (Object) Arrays.copyOfRange(words, 1, words.length));
            } catch (InvocationTargetException e) {
                if (e.getCause() instanceof Ended) {
                    code = exit;
                } else {
                    e.getCause().printStackTrace();
                    code = 1;
                }
            }
            System.out.println("\nEND " + code); // not all end with a line
            System.out.flush();
        }
        System.exit(0);
    }
}
