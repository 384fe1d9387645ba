import io.aiven.kafka.tieredstorage.RemoteStorageManager;
import io.aiven.kafka.tieredstorage.storage.*;
import java.io.*;
import java.nio.ByteBuffer;
import java.nio.file.*;
import java.util.*;
import org.apache.kafka.common.TopicIdPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.server.log.remote.storage.LogSegmentData;
import org.apache.kafka.server.log.remote.storage.RemoteLogSegmentId;
import org.apache.kafka.server.log.remote.storage.RemoteLogSegmentMetadata;
import org.apache.kafka.server.log.remote.storage.RemoteStorageManager.IndexType;

/**
 * Records the folder "plugin" with Aiven's plugin 1.0.0, and reads it back. The segment is that of the Go function sample.
 * Run it in this folder, with the jars of "scripts/fetch kafka" and "scripts/fetch tiered-plugin": Plugin write|read FOLDER.
 * The key pair beside this file protects nothing else.
 */
public class Plugin implements StorageBackend {
    static Path root;

    public static void main(String[] args) throws Exception {
        root = Path.of(args[1]);
        StringBuilder log = new StringBuilder();
        for (int i = 0; log.length() < 2500; i++) log.append(i * i).append(" is a square\n");
        log.setLength(2500);
        var id = new RemoteLogSegmentId(new TopicIdPartition(new Uuid(1L << 56, 0), 3, "my-topic"), new Uuid(2L << 56, 0));
        var segment = new RemoteLogSegmentMetadata(id, 100, 199, 5000, 7, 6000, log.length(), Map.of(2, 100L, 10, 150L));
        for (String format : List.of("plain", "compressed", "encrypted", "compressed-encrypted")) {
            var plugin = new RemoteStorageManager();
            plugin.configure(Map.of("storage.backend.class", Plugin.class, "chunk.size", 1000, "key.prefix", format + "/",
                "compression.enabled", format.contains("compressed"), "encryption.enabled", format.contains("encrypted"),
                "encryption.key.pair.id", "first", "encryption.key.pairs", "first",
                "encryption.key.pairs.first.public.key.file", "public.pem", "encryption.key.pairs.first.private.key.file", "private.pem"));
            if (args[0].equals("write")) {
                plugin.copyLogSegmentData(segment, new LogSegmentData(file(log.toString()), file(""), file("times"),
                    Optional.of(file("aborted")), file("producers"), ByteBuffer.wrap("epochs".getBytes())));
            }
            expect(plugin.fetchLogSegment(segment, 0), log.toString());
            expect(plugin.fetchLogSegment(segment, 990, 2009), log.substring(990, 2010));
            for (var index : Map.of(IndexType.OFFSET, "", IndexType.TIMESTAMP, "times", IndexType.TRANSACTION, "aborted",
                    IndexType.PRODUCER_SNAPSHOT, "producers", IndexType.LEADER_EPOCH, "epochs").entrySet()) {
                expect(plugin.fetchIndex(segment, index.getKey()), index.getValue());
            }
            System.out.println(format + " is readable");
        }
        System.exit(0);
    }

    static Path file(String content) throws IOException {
        Path file = Files.createTempFile("segment", "");
        file.toFile().deleteOnExit();
        return Files.writeString(file, content);
    }

    static void expect(InputStream in, String want) throws IOException {
        String got = new String(in.readAllBytes());
        if (!got.equals(want)) throw new AssertionError(got);
    }

    public void configure(Map<String, ?> settings) {}

    public void delete(ObjectKey key) {}

    public long upload(InputStream in, ObjectKey key) {
        try {
            Files.createDirectories(root.resolve(key.value()).getParent());
            return Files.copy(in, root.resolve(key.value()), StandardCopyOption.REPLACE_EXISTING);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    public InputStream fetch(ObjectKey key) {
        return new ByteArrayInputStream(read(key));
    }

    public InputStream fetch(ObjectKey key, BytesRange range) {
        return new ByteArrayInputStream(read(key), range.firstPosition(), range.size());
    }

    static byte[] read(ObjectKey key) {
        try {
            return Files.readAllBytes(root.resolve(key.value()));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
