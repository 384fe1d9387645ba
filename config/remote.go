package config

import (
	"fmt"
	"strings"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
)

// This file reads and checks the settings of tiered storage. Kafka configures it through two plugins, and Gracchus takes
// their properties too: the storage plugin ("rsm", remote storage manager) stores the segments as objects, and the metadata
// plugin ("rlmm", remote log metadata manager) lists the segments. gracchus.remote.url is a short form of these settings.
//
// The constants that end in Property are names of broker properties. Those that begin with rsm or rlmm are the plugins' keys:
// names without the plugin's prefix.

// withRemoteURL has defaults that apply if gracchus.remote.url is set.
var withRemoteURL = map[string]string{remoteEnableProperty: "true", taskIntervalProperty: "5000"}

// remoteError marks an error in the settings of tiered storage. The function Check normally removes one wrong property and tries
// again. After a remoteError it switches tiered storage off instead, because these settings work only as a whole.
type remoteError struct{ error }

// remoteOf returns the settings of tiered storage, or nil if it is off.
func remoteOf(v values, given map[string]string) (*remoteconfig.Config, error) {
	if !v.bool(remoteEnableProperty) {
		if v.string(remoteURLProperty) != "" {
			return nil, fmt.Errorf("%s: it switches on tiered storage, but %s is false; remove one of them",
				remoteURLProperty, remoteEnableProperty)
		}
		return nil, nil
	}
	if err := checkRemoteClasses(v); err != nil {
		return nil, err
	}
	if err := checkRemoteValues(v); err != nil {
		return nil, err
	}
	if err := checkBackend(v, given); err != nil {
		return nil, err
	}
	if err := checkCriticalProperties(v, given); err != nil {
		return nil, err
	}
	rsm, err := storagePlugin(v).parse(given)
	if err != nil {
		return nil, err
	}
	if err := rsm.addURL(v.string(remoteURLProperty)); err != nil {
		return nil, err
	}
	c := &remoteconfig.Config{
		TaskInterval: v.millis(taskIntervalProperty),
		Uploaders:    remotePoolOf(v, uploadersProperty),
		Expirers:     remotePoolOf(v, expirersProperty),
		UploadQuota:  remoteconfig.Quota{BytesPerSecond: v.int64("remote.log.manager.copy.max.bytes.per.second")},
		FetchQuota:   fetchQuotaOf(v),
		FetchWait:    v.millis("remote.fetch.max.wait.ms"),
		MemoryBytes:  v.int64(remoteMemoryProperty),
		UploadAfter:  v.millis(uploadAfterProperty),
	}
	// The default number of parallel uploads can be raised for a large host, so record whether the operator has chosen the
	// number.
	_, generalPoolGiven := given[generalPoolProperty]
	c.UploadersGiven = generalPoolGiven || v.int32(uploadersProperty) != sameAsGeneralPool
	if c.Store, err = remoteStoreOf(rsm); err != nil {
		return nil, err
	}
	if c.Objects, err = remoteObjectsOf(rsm); err != nil {
		return nil, err
	}
	c.Objects.MaxCustomBytes = int(v.int32("remote.log.metadata.custom.metadata.max.bytes"))
	if c.Metadata, err = remoteMetadataOf(v, given); err != nil {
		return nil, err
	}
	return c, nil
}

// checkRemoteClasses refuses Java classes of plugins whose data has another format. Gracchus has the formats of Aiven's storage
// plugin and of Kafka's default metadata plugin. settings has broker properties. It may lack the defaults, because
// CheckBrokerValues passes only the properties that were set.
func checkRemoteClasses(settings map[string]string) error {
	if class := trim(settings[storagePluginProperty]); class != "" && class != aivenStorageClass {
		return notSupported(storagePluginProperty, class, "Gracchus reads and writes only the objects of "+aivenStorageClass)
	}
	if class, set := settings[metadataPluginProperty]; set && trim(class) != defaultMetadataClass {
		return notSupported(metadataPluginProperty, class, "only "+defaultMetadataClass+" is supported")
	}
	return nil
}

// checkRemoteValues checks the properties that must be valid only while tiered storage is on.
func checkRemoteValues(v values) error {
	for _, name := range []string{storagePrefixProperty, metadataPrefixProperty} {
		if v.string(name) == "" {
			return wrongValue(name, "", "a prefix such as "+brokerTable.byName[name].value)
		}
	}
	for _, name := range []string{uploadersProperty, expirersProperty} {
		if remotePoolOf(v, name) < 1 {
			return wrongValue(name, v.string(name), "a whole number from 1, or -1")
		}
	}
	return nil
}

// isConfluentTiering reports whether a property of a broker or a topic switches on Confluent's own tiered storage.
func isConfluentTiering(name, value string) bool {
	return (name == "confluent.tier.enable" || name == "confluent.tier.feature") && isTrue(value)
}

func isTrue(value string) bool { return strings.EqualFold(trim(value), "true") }

// checkUnknownRemote gets a property that the broker does not know. It refuses one that switches on Confluent's tiered storage,
// or that begins with "gracchus.remote.".
func checkUnknownRemote(name, value string) error {
	switch {
	case isConfluentTiering(name, value):
		return notSupported(name, value, "Gracchus cannot read the objects of Confluent's tiered storage")
	case strings.HasPrefix(name, ownRemotePrefix):
		return fmt.Errorf("%s: there is no such property; tiered storage has %s, %s and %s, and takes credentials from "+
			"the environment or from rsm.config.storage.aws.*",
			name, remoteURLProperty, remoteMemoryProperty, uploadAfterProperty)
	}
	return nil
}

// A thread pool with the size sameAsGeneralPool takes its size from generalPoolProperty.
const (
	sameAsGeneralPool   = -1
	generalPoolProperty = "remote.log.manager.thread.pool.size"
)

// remotePoolOf returns the size of the thread pool that the property name configures.
func remotePoolOf(v values, name string) int {
	if v.int32(name) == sameAsGeneralPool {
		name = generalPoolProperty
	}
	return int(v.int32(name))
}

func fetchQuotaOf(v values) remoteconfig.Quota {
	const prefix = "remote.log.manager.fetch."
	return remoteconfig.Quota{
		BytesPerSecond: v.int64(prefix + "max.bytes.per.second"),
		Samples:        int(v.int32(prefix + "quota.window.num")),
		SampleTime:     v.seconds(prefix + "quota.window.size.seconds"),
	}
}

func remoteMetadataOf(v values, given map[string]string) (remoteconfig.Metadata, error) {
	rlmm, err := metadataPlugin(v).parse(given)
	if err != nil {
		return remoteconfig.Metadata{}, err
	}
	m := remoteconfig.Metadata{
		Partitions:  rlmm.int32(rlmmPartitions),
		RetentionMS: rlmm.int64(rlmmRetention),
		Wait:        rlmm.millis(rlmmWait),
	}
	if rlmm.has(rlmmReplicas) {
		m.Replicas = rlmm.int16(rlmmReplicas)
	}
	return m, nil
}

// remoteWarnings names the settings of tiered storage that are obeyed, but put records at risk.
func (b *Broker) remoteWarnings(v values) (warnings []string) {
	if b.Remote == nil {
		return nil
	}
	storagePrefix := v.string(storagePrefixProperty)
	metadataPrefix := v.string(metadataPrefixProperty)
	s3 := &b.Remote.Store.S3
	if b.Remote.Metadata.RetentionMS != -1 {
		warnings = append(warnings,
			metadataPrefix+rlmmRetention+" is not -1: brokers forget the remote segments that are older than this time")
	}
	if s3.SkipCertificateCheck {
		warnings = append(warnings,
			storagePrefix+rsmCheckCerts+" is false: the broker sends segments to any server that answers at the store's address")
	}
	return warnings
}
