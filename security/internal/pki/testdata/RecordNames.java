import java.io.ByteArrayOutputStream;
import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import javax.security.auth.x500.X500Principal;
import org.apache.kafka.common.security.ssl.SslPrincipalMapper;

/**
 * Prints how Java writes the subjects of certificates, and how Kafka maps them to user names.
 *
 * java -cp "$(scripts/fetch kafka)/*" security/internal/pki/testdata/RecordNames.java names >security/internal/pki/testdata/names.txt
 * java -cp "$(scripts/fetch kafka)/*" security/internal/pki/testdata/RecordNames.java rules >security/tlsconf/testdata/rules.txt
 */
public class RecordNames {
    static final int UTF8 = 12, PRINTABLE = 19, T61 = 20, IA5 = 22, UNIVERSAL = 28, BMP = 30;

    public static void main(String[] args) throws Exception {
        if (args[0].equals("names")) {
            names();
        } else {
            rules();
        }
    }

    static void names() {
        for (String name : new String[] {
            "CN=broker,OU=Kafka,O=Example,L=Paris,ST=France,C=FR", "CN=a+OU=b+UID=c,DC=example,DC=com", "STREET=Road 1,CN=x", "",
            "EMAILADDRESS=a@example.com,CN=x", "SERIALNUMBER=7,CN=x", "OID.2.5.4.17=1,T=boss,GIVENNAME=g,SURNAME=s,CN=x", "CN=\"a, b=c+d<e>f#g;h\\\"i\\\\\"",
            "CN=\" begins and ends \"", "CN=\"   \"", "CN=é中😀", "CN=a  b", "CN=", "DNQ=q,CN=x",
        }) {
            print(new X500Principal(name).getEncoded());
        }
        // Values that Java's own parser cannot make.
        byte[] text = "a\u0000b\r\t\u007f/*'()".getBytes(StandardCharsets.UTF_8);
        for (int type : new int[] {UTF8, PRINTABLE, T61, IA5, UNIVERSAL}) {
            print(name(type, text));
        }
        print(name(BMP, "ab".getBytes(StandardCharsets.UTF_16BE)));
        print(name(T61, "caf\u00e9 x".getBytes(StandardCharsets.ISO_8859_1)));
        print(name(UTF8, "\rx \r".getBytes(StandardCharsets.UTF_8)));
        print(name(2, new byte[] {5}));
    }

    /** Returns the DER form of a name with a common name of any type. */
    static byte[] name(int type, byte[] value) {
        byte[] commonName = {6, 3, 85, 4, 3};
        return der(0x30, der(0x31, der(0x30, commonName, der(type, value))));
    }

    static byte[] der(int tag, byte[]... parts) {
        ByteArrayOutputStream content = new ByteArrayOutputStream();
        for (byte[] part : parts) {
            content.writeBytes(part);
        }
        ByteArrayOutputStream all = new ByteArrayOutputStream();
        all.write(tag);
        all.write(content.size());
        all.writeBytes(content.toByteArray());
        return all.toByteArray();
    }

    static void print(byte[] der) {
        String name = new X500Principal(der).getName();
        System.out.println(HexFormat.of().formatHex(der) + "\t" + HexFormat.of().formatHex(name.getBytes(StandardCharsets.UTF_8)) + "\t" + name.replaceAll("\\p{Cntrl}", "?"));
    }

    static void rules() {
        String[] subjects = {"CN=Alice,OU=ServiceUsers,O=Org,C=US", "CN=bob", "OU=x,CN=Carol.X", ""};
        for (String rules : new String[] {
            "DEFAULT", "RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/", "RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/L , RULE:^CN=([^,]*)$/$1@b/U,DEFAULT",
            "RULE:^.*[Cc][Nn]=([a-zA-Z0-9.]*).*$/$1/L", "RULE:.*/user/", "RULE:(.*)/[$1]/", "RULE:^(.*)$/[$1]/", "RULE:CN=(.*?)/$1/", "RULE:(CN)=(.*)/$2$1$3/", "RULE:(CN)=(.*)/$12/",
            "RULE:CN=(\\w+)\\/?.*/a\\/b\\$1$1/", "RULE:(?i)cn=(.+)/$0!/", "RULE:CN=bob/x/,", " , DEFAULT", "RULE:a{1,2}.*/x/, RULE:[^\\/]*/y/L", "RULE:()CN=(.*)/$1$2/U",
            "RULE:CN=(.*)/x/Lower", "RULE:CN=(.*)", "default", "RULE:CN=(.*/x/", "DEFAULT DEFAULT", "RULE:CN=.*/$1/", "RULE:CN=.*/a$/",
        }) {
            for (String subject : subjects) {
                String result;
                try {
                    result = "=" + SslPrincipalMapper.fromRules(rules).getName(subject);
                } catch (Exception e) {
                    result = e.getClass().getSimpleName();
                }
                System.out.println(rules + "\t" + subject + "\t" + result);
            }
        }
    }
}
