import org.apache.kafka.common.config.types.Password;
import org.apache.kafka.security.PasswordEncoder;

/**
 * Records passwords that Kafka has encrypted, for passwords_test.go. Run it with Kafka's jars:
 * java -cp 'JARS/*' Record.java > kafka-3.9.2.txt
 * With arguments it decrypts the second one with the first one as the secret, and prints the password.
 */
public class Record {
    public static void main(String[] args) throws Exception {
        if (args.length == 2) {
            System.out.println(encoder(args[0], null, args[1].contains("GCM") ? "AES/GCM/NoPadding" : "AES/CBC/PKCS5Padding", 128).decode(args[1]).value());
            return;
        }
        String[] passwords = {"secret", "", "sixteen letters!", "p\u00e4ss, w\u00f6rd:\ud83d\ude00"};
        for (String password : passwords) {
            print(password, null, "AES/CBC/PKCS5Padding", 128);
            print(password, "PBKDF2WithHmacSHA1", "AES/CBC/PKCS5Padding", 256);
            print(password, "PBKDF2WithHmacSHA256", "AES/GCM/NoPadding", 192);
        }
    }

    private static void print(String password, String keyFactory, String cipher, int keyLength) throws Exception {
        System.out.println(password + "\t" + encoder("the s\u00ebcret", keyFactory, cipher, keyLength).encode(new Password(password)));
    }

    private static PasswordEncoder encoder(String secret, String keyFactory, String cipher, int keyLength) throws Exception {
        return PasswordEncoder.encrypting(new Password(secret), keyFactory, cipher, keyLength, 1024);
    }
}
