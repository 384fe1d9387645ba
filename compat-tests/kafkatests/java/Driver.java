package org.apache.kafka.common.test.junit;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.Map;

/** The connection to the Go test, which owns all processes. jvm_test.go describes the messages. */
final class Driver {
    private static final ObjectMapper JSON = new ObjectMapper();
    private static final BufferedReader IN = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));

    private Driver() {}

    /** Sends a message and waits for the response. The JVM ends if the Go test has gone. */
    static synchronized JsonNode ask(Map<String, ?> message) {
        try (FileOutputStream out = new FileOutputStream("/dev/fd/3")) {
            out.write(JSON.writeValueAsBytes(message));
            String line = IN.readLine();
            if (line == null) {
                Runtime.getRuntime().halt(0);
            }
            return JSON.readTree(line);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
