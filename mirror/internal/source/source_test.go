package source

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestErrorsOfTheFileHaveNoSecret(t *testing.T) {
	const (
		servers = "bootstrap.servers=127.0.0.1:1\n"
		login   = `sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="m" password="s3:kr@3t";`
		good    = servers + "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n" + login
	)
	c := Config{Dir: t.TempDir(), Mirror: "old"}
	for _, text := range []string{
		good,
		strings.ReplaceAll(good, "\n", " "),
		strings.Replace(good, "=PLAIN\n", "=PLAIN\\\n", 1),
		strings.Replace(good, `";`, "", 1),
		servers + "security.protocol=SSL\nssl.truststore.location=/ca.jks ssl.truststore.password=s3:kr@3t",
		"bootstrap.servers=m:s3:kr@3t@127.0.0.1:1",
	} {
		if err := os.WriteFile(filepath.Join(c.Dir, "old.properties"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := c.load(); (err == nil) != (text == good) || strings.Contains(fmt.Sprint(err), "kr@3t") {
			t.Errorf("%q: %v", text, err)
		}
	}
}
