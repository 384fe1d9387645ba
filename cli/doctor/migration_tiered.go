package doctor

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// In this file, a "file" is the server.properties of one broker. Package tiering defines the store.

// examineTiering checks that each file lets a broker read the tiered topics. It does not connect to the store.
func (m *migration) examineTiering() {
	t := &m.facts.Tiered
	// m.cfg.Files has only the accepted files. A file with a refused property appears in m.cfg.Refused instead.
	t.NoFiles = len(m.cfg.Files) == 0 && len(m.cfg.Refused) == 0
	for _, file := range slices.Sorted(maps.Keys(m.cfg.Files)) {
		settings := m.cfg.Files[file]
		remote := settings.Broker().Remote
		if remote == nil { // the file leaves tiered storage off
			t.Off = append(t.Off, file)
			continue
		}
		t.Stores = appendFindings(t.Stores, file, storeName(remote))
		m.examineDynamicStore(file, settings)
		if lacking := lackingForKafka(settings); m.cfg.ToKafka && len(lacking) > 0 {
			t.KafkaLacks = appendFindings(t.KafkaLacks, file, strings.Join(lacking, ", "))
		}
	}
	if len(t.Topics) > 0 && len(t.Stores) > 0 {
		m.good("%s tiered storage in %s. This check does not connect to that store.",
			text.CountAs(len(t.Topics), "topic uses", "topics use"), t.Stores[0].Text)
	}
}

func storeName(r *remoteconfig.Config) string {
	return cmp.Or(r.Store.Folder, "s3://"+r.Store.S3.Bucket) + "/" + r.Objects.KeyPrefix
}

// examineDynamicStore finds the dynamic properties in ZooKeeper that contradict what a file says about the store. To do so, it
// tries each of two znodes as the broker's dynamic properties, and sees which ones are refused: first the cluster's defaults, and
// then, in their place, the broker's own properties. At the end it removes the dynamic properties from settings again.
func (m *migration) examineDynamicStore(file string, settings *config.Settings) {
	defer settings.SetBrokerOverrides(nil)
	for _, entity := range []zkmeta.ConfigEntity{zkmeta.DefaultConfig(zkmeta.BrokerEntities), zkmeta.BrokerConfig(settings.Broker().ID)} {
		properties, _ := zkmeta.DecodeConfig(entity, m.znodes[entity.Path()]) // examineDynamic reports the error
		refused := settings.SetBrokerOverrides(properties)
		for _, name := range slices.Sorted(maps.Keys(refused)) {
			if errors.Is(refused[name], remoteconfig.ErrOnlyInFile) {
				m.facts.Refused = appendFindings(m.facts.Refused, file,
					fmt.Sprintf("%s in the znode %s: %v", name, entity.Path(), remoteconfig.ErrOnlyInFile))
			}
		}
	}
}

// lackingForKafka returns the properties, as name=value, that must be added to a file so that Kafka can read the store with
// Aiven's tiered storage plugin. Gracchus does not need them, because it has the values from gracchus.remote.url or by default.
// None of them is a secret. A value in capitals is a placeholder for the operator.
func lackingForKafka(settings *config.Settings) (lacking []string) {
	described := map[string]config.Entry{}
	for _, e := range settings.DescribeBroker() {
		described[e.Name] = e
	}
	isSet := func(name string) bool {
		e, listed := described[name]
		return listed && !e.IsDefault
	}
	// need adds a property unless the file sets it. An empty value means that Kafka does not need it either.
	need := func(name, value string) {
		if value != "" && !isSet(name) {
			lacking = append(lacking, name+"="+value)
		}
	}
	usesURL := described["gracchus.remote.url"].Value != ""
	if usesURL { // in Gracchus, the URL alone switches tiered storage on
		lacking = append(lacking, "remote.log.storage.system.enable=true")
	}
	const plugin = "io.aiven.kafka.tieredstorage."
	r := settings.Broker().Remote
	rsm := described["remote.log.storage.manager.impl.prefix"].Value // the prefix of the plugin's properties
	const className = "remote.log.storage.manager.class.name"
	need(className, plugin+"RemoteStorageManager")
	// A file that was written for the plugin may work without a class path and a listener.
	isWrittenForPlugin := isSet(className) && !usesURL
	if !isWrittenForPlugin {
		need("remote.log.storage.manager.class.path", "PATH")
		need("remote.log.metadata.manager.listener.name", "LISTENER")
	}
	need(rsm+"chunk.size", strconv.Itoa(int(r.Objects.ChunkBytes)))
	need(rsm+"key.prefix", r.Objects.KeyPrefix)
	if r.Store.Folder != "" {
		need(rsm+"storage.backend.class", plugin+"storage.filesystem.FileSystemStorage")
		need(rsm+"storage.root", r.Store.Folder)
		return lacking
	}
	need(rsm+"storage.backend.class", plugin+"storage.s3.S3Storage")
	need(rsm+"storage.s3.bucket.name", r.Store.S3.Bucket)
	need(rsm+"storage.s3.region", cmp.Or(r.Store.S3.Region, "REGION"))
	need(rsm+"storage.s3.endpoint.url", r.Store.S3.Endpoint)
	return lacking
}
