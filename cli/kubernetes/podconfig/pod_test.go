package podconfig

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/java/jaas"
	"github.com/gracchus-mq/gracchus/internal/java/properties"
)

func podWith(t *testing.T, spec Spec, files map[string]string) Pod {
	t.Helper()
	pod := Pod{Spec: spec, Dirs: Dirs{Mounts: t.TempDir(), Run: t.TempDir()}, Name: "k-0"}
	pod.Spec.Domain = "brokers"
	for name, content := range files {
		path := filepath.Join(pod.Dirs.Mounts, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(content), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	return pod
}

func readProperties(t *testing.T, path string) map[string]string {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	values, err := properties.Parse(content)
	if err != nil {
		t.Fatal(err)
	}
	return values
}

func randomText(random *rand.Rand, more ...string) (text string) {
	parts := append(strings.Split(`a|0|7| |"|'|\|,|=|:|;|%|%41|#|!|${env:HOME}|\u0041|é|😀`, "|"), more...)
	for range 1 + random.IntN(6) {
		text += parts[random.IntN(len(parts))]
	}
	return text
}

func TestPasswordsArriveUnchanged(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	spec := Spec{SCRAM: true, Properties: map[string]string{
		"zookeeper.connect": "embedded", "config.providers": "env", "config.providers.env.class": "EnvVarConfigProvider",
	}}
	for range 100 {
		password := randomText(random)
		pod := podWith(t, spec, map[string]string{"users/broker": "\ufeff" + password + "\r\n"})
		secrets, err := pod.Write()
		if err != nil {
			t.Fatal(err)
		}
		if _, _, err := config.Load(pod.Dirs.ServerProperties(), nil); err != nil {
			t.Fatalf("%q: %v", password, err)
		}
		module, err := jaas.ParseProperty(readProperties(t, pod.Dirs.ClientProperties())["sasl.jaas.config"])
		if stored := secrets.Users["broker"]; err != nil || stored != password || module.Options["password"] != password {
			t.Fatalf("%q becomes %q for the broker and %q for the client: %v", password, stored, module.Options["password"], err)
		}
	}
}

func TestPropertiesArriveUnchanged(t *testing.T) {
	random, want := rand.New(rand.NewPCG(3, 4)), map[string]string{}
	for range 1000 {
		want[randomText(random, "\n", "\t")] = randomText(random, "\n", "\r", "\t")
	}
	path := filepath.Join(t.TempDir(), "properties")
	if err := writeProperties(path, want); err != nil {
		t.Fatal(err)
	}
	if got := readProperties(t, path); !maps.Equal(got, want) {
		t.Errorf("the file has %q, want %q", got, want)
	}
}

func TestWrongInputStopsTheStart(t *testing.T) {
	for want, pod := range map[string]Pod{
		`has no key "broker"`:             podWith(t, Spec{SCRAM: true}, map[string]string{"users/admin": "a"}),
		`"empty" in the Secret`:           podWith(t, Spec{SCRAM: true}, map[string]string{"users/broker": "b", "users/empty": "\n"}),
		"one line of UTF-8":               podWith(t, Spec{SCRAM: true}, map[string]string{"users/broker": "\xff\xfeb\x00"}),
		"tls.crt, tls.key and ca.crt":     podWith(t, Spec{TLS: true}, map[string]string{"tls/tls.crt": "a", "tls/tls.key": "b"}),
		"unencrypted key in PEM format":   podWith(t, Spec{TLS: true}, map[string]string{"tls/tls.crt": "a", "tls/tls.key": "b", "tls/ca.crt": "c"}),
		"has not stored the zone":         podWith(t, Spec{Racks: true}, nil),
		"the chart sets listeners itself": podWith(t, Spec{Properties: map[string]string{"listeners": "PLAINTEXT://:1"}}, nil),
	} {
		if _, err := pod.Write(); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("the error is %v, want %q", err, want)
		}
	}
	newer := podWith(t, Spec{}, map[string]string{"chart/spec.json": `{"oauth": true}`})
	if _, err := ReadSpec(newer.Dirs.Spec()); !strings.Contains(fmt.Sprint(err), "does not fit this image") {
		t.Errorf("an unknown field gives %v", err)
	}
}
