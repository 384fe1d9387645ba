// Prints how Kafka 3.9.2 and Java read the texts in cases.jsonl, as JSON lines. It recorded
// recorded.jsonl. Usage, in the folder internal/java/jaas and with Kafka's jars on the class path:
//
//   java -Dtest.a=A -Dtest.empty= -cp "$JARS/*" testdata/RecordJaas.java > testdata/recorded.jsonl
import com.fasterxml.jackson.core.type.TypeReference;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.SerializationFeature;
import com.fasterxml.jackson.core.JsonGenerator;
import java.nio.file.*;
import java.security.URIParameter;
import java.util.*;
import javax.security.auth.login.*;
import org.apache.kafka.common.config.types.Password;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.security.JaasContext;

public class RecordJaas {
    static final ObjectMapper json = new ObjectMapper().configure(SerializationFeature.ORDER_MAP_ENTRIES_BY_KEYS, true)
        .configure(JsonGenerator.Feature.ESCAPE_NON_ASCII, true);

    static List<Object> entries(Collection<AppConfigurationEntry> all) {
        List<Object> found = new ArrayList<>();
        for (AppConfigurationEntry e : all) {
            String flag = e.getControlFlag().toString().replaceAll(".*: ", "");
            found.add(new TreeMap<>(Map.of("Class", e.getLoginModuleName(), "Flag", flag, "Options", e.getOptions())));
        }
        return found;
    }

    static Object property(String text) throws Exception {
        ListenerName listener = new ListenerName("L");
        return entries(JaasContext.loadServerContext(listener, "PLAIN", Map.of("plain.sasl.jaas.config", new Password(text))).configurationEntries());
    }

    static Object file(String text) throws Exception {
        Path file = Files.createTempFile("jaas", ".conf");
        try {
            Files.writeString(file, text);
            Configuration all = Configuration.getInstance("JavaLoginConfig", new URIParameter(file.toUri()));
            Map<String, Object> sections = new TreeMap<>();
            for (String name : List.of("KafkaServer", "external.KafkaServer", "Client", "1.KafkaServer", "a-b.KafkaServer", "a_b.KafkaServer")) {
                AppConfigurationEntry[] found = all.getAppConfigurationEntry(name);
                if (found != null) sections.put(name, entries(Arrays.asList(found)));
            }
            return sections;
        } finally {
            Files.delete(file);
        }
    }

    public static void main(String[] args) throws Exception {
        for (String line : Files.readAllLines(Path.of("testdata/cases.jsonl"))) {
            Map<String, Object> result = json.readValue(line, new TypeReference<LinkedHashMap<String, Object>>() { });
            try {
                String text = (String) result.get("property");
                if (text != null) result.put("entries", property(text));
                else result.put("sections", file((String) result.get("file")));
            } catch (Exception e) {
                result.put("error", String.valueOf(e.getMessage()));
            }
            System.out.println(json.writeValueAsString(result));
        }
    }
}
