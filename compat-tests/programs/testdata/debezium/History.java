import io.debezium.config.Configuration;
import io.debezium.connector.mysql.antlr.MySqlAntlrDdlParser;
import io.debezium.relational.Tables;
import io.debezium.relational.history.HistoryRecordComparator;
import io.debezium.relational.history.SchemaHistory;
import io.debezium.relational.history.SchemaHistoryListener;
import io.debezium.storage.kafka.history.KafkaSchemaHistory;
import java.util.Map;

/**
 * Recovers Debezium's schema history as a connector does at its start, and prints the number of tables. Then it adds a table.
 *
 * <p>Arguments: BROKER TABLE
 */
public class History {
    private static final Map<String, String> SOURCE = Map.of("server", "shop");

    public static void main(String[] args) throws InterruptedException {
        Configuration config = Configuration.create()
            .with(KafkaSchemaHistory.BOOTSTRAP_SERVERS, args[0])
            .with(KafkaSchemaHistory.TOPIC, "history")
            .with(SchemaHistory.NAME, "shop-history")
            .build();
        SchemaHistory history = new KafkaSchemaHistory();
        history.configure(config, HistoryRecordComparator.INSTANCE, SchemaHistoryListener.NOOP, true);
        history.start();
        try {
            Tables tables = recover(history);
            System.out.println("tables " + tables.size());
            history.record(SOURCE, Map.of("pos", tables.size()), "shop", "CREATE TABLE " + args[1] + " (id INT PRIMARY KEY)");
        } finally {
            history.stop();
        }
    }

    private static Tables recover(SchemaHistory history) throws InterruptedException {
        Tables tables = new Tables();
        if (history.storageExists()) {
            history.recover(Map.of(SOURCE, Map.of("pos", Integer.MAX_VALUE)), tables, new MySqlAntlrDdlParser());
        } else {
            history.initializeStorage();
        }
        return tables;
    }
}
