import com.fasterxml.jackson.databind.ObjectMapper;
import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.Callable;
import java.util.concurrent.CopyOnWriteArrayList;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.CloseOptions;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.KeyQueryMetadata;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StoreQueryParameters;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.ThreadMetadata;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.JoinWindows;
import org.apache.kafka.streams.kstream.KGroupedStream;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.state.HostInfo;
import org.apache.kafka.streams.state.QueryableStoreTypes;

/**
 * Counts words with Kafka Streams. An input record has an id as its key, and a word as its value. Its output record has
 * the word as its key, and "COUNT ID" as its value.
 *
 * The argument is a port. The process runs one instance at a time, and takes commands there as JSON over HTTP.
 * instance.go sends them.
 */
public class Counter {
    static final ObjectMapper JSON = new ObjectMapper();
    static final String STORE = "counts";
    static Counter current;

    record Start(String input, String output, boolean secondStore, String join, String table, Map<String, String> properties) {}

    record Status(String state, List<String> active, List<String> standby, List<String> failures) {}

    record Location(int partition, String active, List<String> standby) {}

    interface Command {
        Object run(byte[] body) throws Exception;
    }

    final KafkaStreams streams;
    final List<String> failures = new CopyOnWriteArrayList<>();
    volatile boolean shutdownWanted;

    public static void main(String[] args) throws Exception {
        HttpServer server = HttpServer.create(new InetSocketAddress("127.0.0.1", Integer.parseInt(args[0])), 0);
        Map<String, Command> commands = Map.of(
            "/start", body -> start(JSON.readValue(body, Start.class)),
            "/close", body -> current.close(),
            "/shutdown", body -> current.shutdownWanted = true,
            "/status", body -> current.status(),
            "/locate", body -> current.locate(JSON.readValue(body, String[].class)),
            "/count", body -> current.count(JSON.readValue(body, String.class)));
        commands.forEach((path, command) -> server.createContext(path,
            exchange -> respond(exchange, () -> command.run(exchange.getRequestBody().readAllBytes()))));
        server.start();
        System.out.println("the counter takes commands");
    }

    static void respond(HttpExchange exchange, Callable<Object> command) throws IOException {
        int code = 200;
        byte[] body;
        try {
            body = JSON.writeValueAsBytes(command.call());
        } catch (Exception e) {
            code = 500;
            body = JSON.writeValueAsBytes(causes(e));
        }
        exchange.sendResponseHeaders(code, body.length);
        exchange.getResponseBody().write(body);
        exchange.close();
    }

    static String causes(Throwable e) {
        return e.getCause() == null ? e.toString() : e + ": " + causes(e.getCause());
    }

    static boolean start(Start start) {
        current = new Counter(start);
        current.streams.start();
        return true;
    }

    Counter(Start start) {
        Properties properties = new Properties();
        properties.put("default.key.serde", Serdes.StringSerde.class);
        properties.put("default.value.serde", Serdes.StringSerde.class);
        properties.putAll(start.properties());
        streams = new KafkaStreams(topology(start), properties);
        // A new thread in place of a failed one would hide a wrong response of the broker.
        streams.setUncaughtExceptionHandler(e -> {
            if (shutdownWanted) return StreamThreadExceptionResponse.SHUTDOWN_APPLICATION;
            failures.add(causes(e));
            return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
        });
    }

    Topology topology(Start start) {
        StreamsBuilder builder = new StreamsBuilder();
        KGroupedStream<String, String> words = idsByWord(builder, start).groupByKey(Grouped.as("words"));
        words.aggregate(() -> "0", (word, id, before) -> (countOf(before) + 1) + " " + id, Materialized.as(STORE))
            .toStream()
            .peek((word, count) -> failIfWanted())
            .to(start.output());
        if (start.secondStore()) words.reduce((before, id) -> id, Materialized.as("latest"));
        return builder.build();
    }

    /** A join gives one result for each input record, so it changes only the topology. */
    KStream<String, String> idsByWord(StreamsBuilder builder, Start start) {
        if (start.join().equals("table")) {
            // The join needs a subtopology with an id of two digits.
            for (int i = 0; i < 10; i++) builder.stream(start.input() + "-" + i).foreach((key, value) -> {});
        }
        KStream<String, String> input = builder.<String, String>stream(start.input()).peek((id, word) -> failIfWanted());
        KStream<String, String> ids = input.map((id, word) -> KeyValue.pair(word, id));
        return switch (start.join()) {
            case "table" -> ids.leftJoin(builder.<String, String>table(start.table()), (id, unused) -> id).selectKey((word, id) -> word);
            case "streams" -> ids
                .join(input.map((id, word) -> KeyValue.pair(word, id)), (id, other) -> id.equals(other) ? id : "",
                    JoinWindows.ofTimeDifferenceAndGrace(Duration.ofMillis(1), Duration.ofHours(1)))
                .filter((word, id) -> !id.isEmpty());
            default -> ids;
        };
    }

    static long countOf(String value) {
        return Long.parseLong(value.split(" ")[0]);
    }

    /** Only the handler of an exception can ask for the shutdown of the application. */
    void failIfWanted() {
        if (shutdownWanted) throw new IllegalStateException("the test wants a shutdown");
    }

    boolean close() {
        return streams.close(CloseOptions.groupMembershipOperation(CloseOptions.GroupMembershipOperation.LEAVE_GROUP));
    }

    Status status() {
        Status status = new Status(streams.state().name(), new ArrayList<>(), new ArrayList<>(), failures);
        for (ThreadMetadata thread : streams.metadataForLocalThreads()) {
            thread.activeTasks().forEach(task -> status.active().add(task.taskId().toString()));
            thread.standbyTasks().forEach(task -> status.standby().add(task.taskId().toString()));
        }
        status.active().sort(null);
        status.standby().sort(null);
        return status;
    }

    Map<String, Location> locate(String[] words) {
        Map<String, Location> locations = new HashMap<>();
        for (String word : words) {
            KeyQueryMetadata found = streams.queryMetadataForKey(STORE, word, new StringSerializer());
            if (found == null || found.equals(KeyQueryMetadata.NOT_AVAILABLE)) continue;
            List<String> standby = found.standbyHosts().stream().map(Counter::address).sorted().toList();
            locations.put(word, new Location(found.partition(), address(found.activeHost()), standby));
        }
        return locations;
    }

    static String address(HostInfo host) {
        return host.host() + ":" + host.port();
    }

    long count(String word) {
        String value = streams.store(StoreQueryParameters.fromNameAndType(STORE, QueryableStoreTypes.<String, String>keyValueStore())).get(word);
        return value == null ? 0 : countOf(value);
    }
}
