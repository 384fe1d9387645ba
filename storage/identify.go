package storage

import (
	"cmp"
	"fmt"
	"time"
)

// maxMetaBytes is the largest meta.properties that is read. The file has only a few lines.
const maxMetaBytes = 1 << 20

// readMeta reads the directory's meta.properties, which names the broker and the cluster that own it. A new directory has none.
// If the disk fails, readMeta takes this directory offline and returns nil, so that the broker can start with its other
// directories. It returns an error only for a file that cannot be parsed.
func (d *directory) readMeta() error {
	d.meta = noMeta
	name := d.join(metaFile)
	files, err := readMetaFiles(d.fs, d.path)
	if err != nil {
		d.fail(err)
		return nil
	}
	d.metaFiles = files
	if !files.exists {
		return nil
	}
	data := files.text()
	if isAllZeros(data) { // it has no copy yet; Identify writes it again
		d.logger.Warn("meta.properties is empty, probably after a power failure: the log directory is assumed to belong to this broker",
			"file", name)
		return nil
	}
	d.meta, err = parseMeta(data)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	d.hasMeta = true
	return nil
}

// Meta returns the broker id and the cluster id in the meta.properties of the log directories.
// They are −1 and "" if all directories are new.
func (ds Directories) Meta() Meta {
	all := noMeta
	for _, d := range ds {
		if all.BrokerID < 0 {
			all.BrokerID = d.meta.BrokerID
		}
		all.ClusterID = cmp.Or(all.ClusterID, d.meta.ClusterID)
	}
	return all
}

// checkMetaAgree returns an error if the directories cannot belong to one broker.
func (ds Directories) checkMetaAgree() error {
	// Each map goes from an id to the path of a directory with that id.
	brokers := map[int32]string{}
	clusters := map[string]string{}
	directories := map[string]string{}
	for _, d := range ds {
		if !d.hasMeta {
			continue
		}
		if d.meta.BrokerID >= 0 {
			brokers[d.meta.BrokerID] = d.path
		}
		if d.meta.ClusterID != "" {
			clusters[d.meta.ClusterID] = d.path
		}
		if id := d.meta.DirectoryID; id != "" {
			if other, twice := directories[id]; twice {
				return fmt.Errorf("%s and %s have the same directory.id %s: one is a copy of the other", other, d.path, id)
			}
			directories[id] = d.path
		}
	}
	if len(brokers) > 1 {
		return fmt.Errorf("the log directories belong to different brokers: %v", brokers)
	}
	if len(clusters) > 1 {
		return fmt.Errorf("the log directories belong to different clusters: %v", clusters)
	}
	return nil
}

// Identify checks that every log directory belongs to this broker and cluster. It writes
// meta.properties where it is missing, incomplete or damaged, and keeps an existing directory.id. Call
// it before [Store.Load], so that Load never changes a directory of another broker.
func (s *Store) Identify(brokerID int32, clusterID string) error {
	for d := range s.Directories.online() {
		if d.metaFiles.isEditedFor(brokerID, clusterID) {
			d.metaFiles.copied = nil // it is outdated
			d.meta.BrokerID = brokerID
			d.meta.ClusterID = clusterID
		}
		if m := d.meta; m.BrokerID >= 0 && m.BrokerID != brokerID {
			return fmt.Errorf("log directory %s belongs to broker %d according to %s, but this is broker %d: "+
				"set broker.id to %[2]d, or use an empty directory", d.path, m.BrokerID, d.join(metaFile), brokerID)
		}
		if m := d.meta; m.ClusterID != "" && m.ClusterID != clusterID {
			return fmt.Errorf("log directory %s belongs to cluster %s according to %s, but ZooKeeper has cluster %s: "+
				"check zookeeper.connect, or use an empty directory", d.path, m.ClusterID, d.join(metaFile), clusterID)
		}
	}
	// The directories are ours, so they may be changed now.
	for d := range s.Directories.online() {
		if err := d.space.createReserve(); err != nil {
			d.fail(fmt.Errorf("reserve room: %w", err))
		}
	}
	for d := range s.Directories.online() {
		want := d.meta
		want.BrokerID = brokerID
		want.ClusterID = clusterID
		text := d.metaFiles.text()
		if !d.hasMeta || want != d.meta {
			text = want.encode(time.Now())
		}
		if err := d.writeMeta(text); err != nil {
			d.fail(err)
			continue
		}
		d.meta = want
		d.hasMeta = true
	}
	return s.Directories.requireOnline()
}
