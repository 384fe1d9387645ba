package reporter

import (
	"testing"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/config/remoteconfig"
)

func TestStoreHasNoCredentials(t *testing.T) {
	c := remoteconfig.Config{Objects: remoteconfig.Objects{KeyPrefix: "prefix/"}}
	c.Store.S3 = remoteconfig.S3{Bucket: "logs", Endpoint: "http://user:secret@127.0.0.1:9000/?token=secret", SecretAccessKey: "secret"}
	if got, want := *StoreOf(&c), (diagnose.RemoteStore{URL: "s3://logs/prefix/", Endpoint: "127.0.0.1:9000"}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
