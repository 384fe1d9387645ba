package config

import (
	"fmt"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
)

// This file parses the settings of tiered storage that say how log segments are stored as objects: their names, compression
// and encryption. They are properties of Kafka's remote storage manager ("rsm") plugin. The constants rsm... are their keys
// without the configurable prefix rsm.prefix, which is usually "rsm.config.".

func remoteObjectsOf(rsm pluginValues) (o remoteconfig.Objects, err error) {
	o = remoteconfig.Objects{
		KeyPrefix:            rsm.string(rsmKeyPrefix),
		ChunkBytes:           rsm.int32(rsmChunkSize),
		Compress:             rsm.bool(rsmCompress),
		SkipCompressed:       rsm.bool(rsmSkipCompressed),
		CustomFields:         rsm.list(rsmCustomFields),
		UploadBytesPerSecond: rsm.int64(rsmUploadRate),
	}
	switch {
	case rsm.string(rsmFormat) != "kafka":
		return o, notSupported(rsm.prefix+rsmFormat, rsm.string(rsmFormat), "only kafka is supported")
	case rsm.bool(rsmMaskPrefix): // it asks to hide the objects' key prefix in logs, which Gracchus does not do
		return o, notSupported(rsm.prefix+rsmMaskPrefix, "true", "logs and reports show the prefix; remove the property if they may")
	case o.SkipCompressed && !o.Compress:
		return o, fmt.Errorf("%s: it needs %s=true; set that, or remove it", rsm.prefix+rsmSkipCompressed, rsm.prefix+rsmCompress)
	}
	if o.KeyPairID, err = activeKeyPairOf(rsm); err != nil {
		return o, err
	}
	o.KeyPairs, err = keyPairsOf(rsm)
	return o, err
}

// activeKeyPairOf returns the id of the key pair that encrypts new segments, or "" if encryption is off.
func activeKeyPairOf(rsm pluginValues) (string, error) {
	// If any encryption property is set, the operator must say whether to encrypt. The default would silently upload plain text.
	for key := range rsm.values {
		if strings.HasPrefix(key, "encryption.") && !rsm.has(rsmEncrypt) {
			return "", fmt.Errorf("%s: it is missing, although key pairs are set; write true, or false to upload plain text",
				rsm.prefix+rsmEncrypt)
		}
	}
	if !rsm.bool(rsmEncrypt) {
		return "", nil
	}
	if err := rsm.requireFor(rsmEncrypt, rsmKeyPairID, rsmKeyPairs); err != nil {
		return "", err
	}
	id := rsm.string(rsmKeyPairID)
	// The id is stored with each uploaded segment, where a colon marks the end of the id.
	if !slices.Contains(rsm.list(rsmKeyPairs), id) || strings.Contains(id, ":") {
		return "", wrongValue(rsm.prefix+rsmKeyPairID, id, "one of the ids in "+rsm.prefix+rsmKeyPairs+", without a colon")
	}
	return id, nil
}

// Two properties name the files of a key pair. Their names consist of rsmKeyPairs, a dot, the pair's id, and one of these suffixes.
const (
	publicKeyFile  = ".public.key.file"
	privateKeyFile = ".private.key.file"
)

func isKeyFile(key string) bool {
	return strings.HasPrefix(key, rsmKeyPairs+".") && (strings.HasSuffix(key, publicKeyFile) || strings.HasSuffix(key, privateKeyFile))
}

// keyPairsOf returns the listed key pairs by id. It does so even if encryption is off, because older segments may need them.
func keyPairsOf(rsm pluginValues) (map[string]remoteconfig.KeyPair, error) {
	pairs := map[string]remoteconfig.KeyPair{}
	for _, id := range rsm.list(rsmKeyPairs) {
		public := rsmKeyPairs + "." + id + publicKeyFile
		private := rsmKeyPairs + "." + id + privateKeyFile
		if err := rsm.requireFor(rsmKeyPairs, public, private); err != nil {
			return nil, err
		}
		for _, key := range []string{public, private} {
			// Refuse a secret key in place of a path here. A later "file not found" error would print the secret.
			if strings.Contains(rsm.string(key), "-----BEGIN") {
				return nil, wrongValue(rsm.prefix+key, hidden, "the path of a PEM file, not its content")
			}
		}
		pairs[id] = remoteconfig.KeyPair{PublicKeyFile: rsm.string(public), PrivateKeyFile: rsm.string(private)}
	}
	return pairs, nil
}
