package kubernetes

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/gracchus-mq/gracchus/cli/kubernetes/podconfig"
	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// renderFile runs helm template with a file of values, and with further flags.
func renderFile(t *testing.T, values string, flags ...string) (string, error) {
	r := &release{t: t, cluster: cluster{kubeconfig: os.DevNull}, namespace: "test"}
	return r.try(harness.Fetch(t, "helm"), values, append([]string{"template", "kafka", chart(), "-f", "-"}, flags...)...)
}

// TestChartKeepsItsValues checks the promise. The file has each value of the chart, and gets those of later releases.
// TestChartHasNoUnusedValue checks that they still have an effect.
func TestChartKeepsItsValues(t *testing.T) {
	t.Parallel()
	text := readFile(t, "testdata/promised-values.yaml")
	if _, err := renderFile(t, text); err != nil {
		t.Error(err)
	}
	promised, current := namesOfValues(t, text), namesOfValues(t, readFile(t, filepath.Join(chart(), "values.yaml")))
	for name := range promised {
		if !current[name] {
			t.Errorf("values.yaml has lost the promised value %s", name)
		}
	}
	for name := range current {
		if !promised[name] {
			t.Errorf("add the new value %s to testdata/promised-values.yaml: it must stay from then on", name)
		}
	}
}

func namesOfValues(t *testing.T, text string) map[string]bool {
	var values map[string]any
	if err := yaml.Unmarshal([]byte(text), &values); err != nil {
		t.Fatal(err)
	}
	names := map[string]bool{}
	var add func(prefix string, values map[string]any)
	add = func(prefix string, values map[string]any) {
		for name, value := range values {
			names[prefix+name] = true
			below, _ := value.(map[string]any)
			add(prefix+name+".", below)
		}
	}
	add("", values)
	return names
}

func TestChartPropertiesArriveAsWritten(t *testing.T) {
	t.Parallel()
	text, err := renderFile(t, `
fullnameOverride: kafka
properties:
  log.segment.bytes: 1000000
  log.retention.bytes: 9007199254740991
  log.retention.ms: "9223372036854775807"
  log.cleaner.min.cleanable.ratio: 0.25
  auto.create.topics.enable: no
  inter.broker.protocol.version: 3.9
  rsm.config.key.prefix: "0123"
  rsm.config.storage.root: 2026
  ssl.key.password: "off"`,
		"--set", `properties.log\.roll\.ms=9223372036854775807,properties.ssl\.keystore\.password=0123,properties.ssl\.truststore\.password=1.10`,
		"--set", `properties.rsm\.config\.storage\.s3\.bucket\.name=1000000`)
	if err != nil {
		t.Fatal(err)
	}
	var spec podconfig.Spec
	if err := json.Unmarshal([]byte(parseObjects(t, text)["StatefulSet/kafka"].Spec.Template.Metadata.Annotations["gracchus/spec"]), &spec); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		"log.segment.bytes": "1000000", "log.retention.bytes": "9007199254740991", "log.retention.ms": "9223372036854775807",
		"log.cleaner.min.cleanable.ratio": "0.25", "auto.create.topics.enable": "false", "inter.broker.protocol.version": "3.9",
		"rsm.config.key.prefix": "0123", "ssl.key.password": "off", "log.roll.ms": "9223372036854775807",
		"ssl.keystore.password": "0123", "ssl.truststore.password": "1.10", "rsm.config.storage.s3.bucket.name": "1000000",
		"rsm.config.storage.root": "2026",
	} {
		if got := spec.Properties[name]; got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
}

func TestChartRefusesConvertedValues(t *testing.T) {
	t.Parallel()
	for values, want := range map[string]string{
		"properties: {log.retention.ms: 9223372036854775807}":                         "Helm has rounded it",
		"properties: {log.retention.ms: -9007199254740993}":                           "Helm has rounded it",
		"properties: {listener.name.internal.ssl.key.password: 1.10}":                 "Put the value in quotes",
		"properties: {config.providers.file.param.any: on}":                           "Helm has read a boolean",
		"properties: {inter.broker.protocol.version: 3.0}":                            "Put the value in quotes",
		"properties: {log.cleanup.policy: [compact, delete]}":                         "Write a list as a text",
		"properties: {log.retention.ms: }":                                            "remove the property",
		"env: [{name: A, value: 0123}]":                                               "/env/0/value",
		"tolerations: [{key: a, value: yes}]":                                         "/tolerations/0/value",
		"declared: {a: 9007199254740993}":                                             "may have rounded",
		"image: {tag: 1.10}":                                                          "/image/tag",
		"brokers:":                                                                    "missing property 'brokers'",
		"terminationGracePeriodSeconds:":                                              "missing property 'terminationGracePeriodSeconds'",
		"clusterDomain:":                                                              "missing property 'clusterDomain'",
		"auth: {secret: users, acls: }":                                               "auth.acls is blank",
		"auth: {secret: }":                                                            "missing property 'secret'",
		"tls: {secret: }":                                                             "missing property 'secret'",
		"{zookeeper: {servers: 1}, scaleDown: {admissionPolicy: }}":                   "scaleDown.admissionPolicy is blank",
		"external: {type: NodePort, nodePort: }":                                      "external.nodePort is blank",
		"external: {type: NodePort, port: }":                                          "external.port is blank",
		"racks: {enabled: true, label: }":                                             "racks.label is blank",
		"{tls: {secret: a}, auth: {acls: }, properties: {ssl.client.auth: required}}": "auth.acls is blank",
		"zookeeper: {servers: 1, storage: {size: }}":                                  "missing property 'size'",
		"storage: {size: }":                                                           "missing property 'size'",
		"zookeeper: {servers: 3, image: {tag: }}":                                     "missing property 'tag'",
	} {
		if _, err := renderFile(t, values); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s gives %v, want %q", values, err, want)
		}
	}
}

func TestChartAcceptsBlankValuesThatItDoesNotUse(t *testing.T) {
	t.Parallel()
	for _, values := range []string{
		`{external: {port: , nodePort: }, racks: {label: }, auth: {acls: }, scaleDown: {admissionPolicy: },
			zookeeper: {image: {repository: }, storage: {size: }}}`,
		"external: {type: LoadBalancer, host: a.example.com, nodePort: , allowAnonymous: true}",
		`{enabled: , declared: a, declaredAllowDataLoss: , jobs: , networkPolicy: , global: ,
			zookeeper: {servers: 1, podLabels: , podAnnotations: }}`,
	} {
		text, err := renderFile(t, values)
		if err != nil || regexp.MustCompile(`(?m)(?i:port): 0$|topologyKey: *$|no value`).MatchString(text) {
			t.Errorf("%s gives %v:\n%s", values, err, text)
		}
	}
}

// The other charts of a parent may give these names other types.
func TestChartAcceptsGlobalValuesOfOtherTypes(t *testing.T) {
	t.Parallel()
	usual, err := renderFile(t, "{}")
	if err != nil {
		t.Fatal(err)
	}
	for _, values := range []string{
		"global: {podLabels: [a, b], podAnnotations: 'a: b', imagePullSecrets: registry}",
		"global: {podLabels: {app: {a: b}, list: [a]}, podAnnotations: true, imagePullSecrets: {enabled: true}}",
		"global: {imagePullSecrets: [{registry: a}, 1]}",
	} {
		if text, err := renderFile(t, values); err != nil || text != usual {
			t.Errorf("%s changes the release: %v", values, err)
		}
	}
	text, err := renderFile(t, "{fullnameOverride: kafka, global: {podLabels: {tier: 2}, podAnnotations: {inject: false}}}")
	if err != nil {
		t.Fatal(err)
	}
	shows(t, text, `tier: "2"`, `inject: "false"`)
}

func TestChartWarnsOfANumberForAText(t *testing.T) {
	t.Parallel()
	r := &release{t: t, cluster: cluster{kubeconfig: os.DevNull}, namespace: "test"}
	text, err := r.try(harness.Fetch(t, "helm"), "properties: {rsm.config.key.prefix: 0123, num.partitions: 3}",
		"install", "kafka", chart(), "-f", "-", "--dry-run=client")
	shows(t, r.must(text, err), "Warning: properties.rsm.config.key.prefix takes a text")
	if strings.Count(text, "Warning:") != 1 {
		t.Error(text)
	}
}

// YAML reads these words as booleans or numbers, unless the templates put them in quotes.
func TestChartQuotesNames(t *testing.T) {
	t.Parallel()
	text, err := renderFile(t, `{fullnameOverride: "on", racks: {enabled: true, label: "1.10"}, metrics: {podMonitor: {enabled: true, labels: }},
		auth: {secret: "no", superUsers: }, zookeeper: {servers: 1}, podLabels: , podAnnotations: , podSecurityContext: }`)
	if err != nil {
		t.Fatal(err)
	}
	if bare := regexp.MustCompile(`(?m)^.*[:,\[] ?(on|no|1\.10)([,}\]].*)?$`).FindAllString(text, -1); bare != nil {
		t.Errorf("these lines lack quotes: %q", bare)
	}
}

// The names of these switches end like those of texts.
func TestChartAcceptsSwitchesForUnverifiedClaims(t *testing.T) {
	t.Parallel()
	_, err := renderFile(t, `{properties: {sasl.oauthbearer.allow.unverified.audience: true, sasl.oauthbearer.allow.unverified.issuer: true}}`)
	if err != nil {
		t.Error(err)
	}
}

// TestChartKnowsWhichSettingsAreTexts compares the chart with the reference, which is generated from the broker's table.
func TestChartKnowsWhichSettingsAreTexts(t *testing.T) {
	t.Parallel()
	checks := readFile(t, filepath.Join(chart(), "templates", "_checks.tpl"))
	list := regexp.MustCompile(`(?s)\$endings := list(.*?)-}}`).FindStringSubmatch(checks)
	if list == nil {
		t.Fatal("the chart has no list of endings")
	}
	endings := strings.Join(strings.Fields(strings.ReplaceAll(list[1], `"`, "")), "|")
	takesText := regexp.MustCompile(`^config\.providers|(^|\.)(` + endings + `)$`)

	_, settings, _ := strings.Cut(readFile(t, filepath.Join(harness.Repository(), "docs/reference/settings.md")), "\n## Identity, start and stop\n")
	rows := regexp.MustCompile("(?m)^\\| `([^`]+)`[^|]*\\| (string|password|list|class|int|long|short|double|boolean)\\b").FindAllStringSubmatch(settings, -1)
	if len(rows) < 200 {
		t.Fatalf("the reference has only %d settings", len(rows))
	}
	for _, row := range rows {
		isText := takesText.MatchString(row[1]) && !strings.Contains(row[1], ".allow.unverified.")
		if want := strings.Contains("string password list class", row[2]); isText != want {
			t.Errorf("%s has the type %s: correct $endings in _checks.tpl", row[1], row[2])
		}
	}
}
