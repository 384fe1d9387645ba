// Prints the broker properties of Kafka 3.9.2 that may have an empty value. It recorded empty.txt:
//
//   java -cp "$JARS/*" RecordEmpty.java > empty.txt
import java.util.*;
import kafka.server.KafkaConfig;

public class RecordEmpty {
    public static void main(String[] args) {
        for (String name : new TreeSet<>(KafkaConfig.configDef().names())) {
            Properties p = new Properties();
            p.put("zookeeper.connect", "localhost:2181");
            p.put(name, "");
            try {
                KafkaConfig.fromProps(p, false);
                System.out.println(name);
            } catch (RuntimeException refused) {
                // The list has only the accepted ones.
            }
        }
    }
}
