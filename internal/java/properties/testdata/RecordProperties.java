// Prints random properties files, and what java.util.Properties reads from them, as JSON lines. It
// recorded recorded.jsonl. Each byte of a file, and each UTF-16 unit of a key or a value, is one
// character in the JSON text. Usage:
//
//   java RecordProperties.java > recorded.jsonl
import java.io.*;
import java.nio.charset.StandardCharsets;
import java.util.*;

public class RecordProperties {
    // Characters with a meaning in such files, and some letters.
    static final String[] PIECES = {
        "\\", "\\", "\\", "\n", "\n", "\r", "\r\n", "\r\n", "\\\n", "\\\r\n", "\\\r", " ", " ", "\t", "\f", "=", "=", ":", "#", "!",
        "a", "b", "key", "value", "/a,", "/b", "u", "\\u0041", "\\u00e9", "\\uD83D\\uDE00", "\\u20", "\\n", "\\t", "\\f", "\\r", "\\=", "\\ ",
        "${x}", "\u00e9", "\u00c3\u00a9", "\u0001", "\u00a0", "\u0085", "x=1\n", "broker.id = 1\r\n", "# note \\\n", "log.dirs=/a,\\\r\n   /b\r\n",
    };

    static String quote(String s) {
        StringBuilder b = new StringBuilder("\"");
        for (char c : s.toCharArray()) {
            if (c == '"' || c == '\\') b.append('\\').append(c);
            else if (c < 32 || c > 126) b.append(String.format("\\u%04x", (int) c));
            else b.append(c);
        }
        return b.append('"').toString();
    }

    public static void main(String[] args) {
        Random random = new Random(1);
        Set<String> written = new HashSet<>();
        while (written.size() < 2000) {
            StringBuilder file = new StringBuilder();
            for (int n = 1 + random.nextInt(14); n > 0; n--) file.append(PIECES[random.nextInt(PIECES.length)]);
            if (!written.add(file.toString())) continue;
            String result;
            try {
                Properties p = new Properties();
                p.load(new ByteArrayInputStream(file.toString().getBytes(StandardCharsets.ISO_8859_1)));
                StringJoiner all = new StringJoiner(",", "{", "}");
                for (String name : new TreeSet<>(p.stringPropertyNames())) all.add(quote(name) + ":" + quote(p.getProperty(name)));
                result = "\"properties\":" + all;
            } catch (Exception e) {
                result = "\"error\":" + quote(e.getMessage());
            }
            System.out.println("{\"file\":" + quote(file.toString()) + "," + result + "}");
        }
    }
}
