package bucket

import (
	"context"
	"net"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// Env gives a bucket its access to files and the network. The zero value uses the operating system.
type Env struct {
	// FS is the file system of the folder. It also has the file with S3 credentials, if the settings name one in the way of Aiven's
	// tiered storage plugin for Kafka.
	FS vfs.FS
	// Dial opens all connections: to the store, to proxies and to the services that give out credentials.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// IdleConnections is how many connections stay open for later transfers. 0 means a default that suits a command-line tool.
	IdleConnections int
	// MustExist makes a missing folder an error. Without it, Open creates the folder.
	MustExist bool
}

// Open checks the settings and returns the bucket. It opens no connection and starts no goroutine.
func Open(store remoteconfig.Store, env Env) (Bucket, error) {
	if env.FS == nil {
		env.FS = vfs.OS()
	}
	if env.Dial == nil {
		env.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", address)
		}
	}
	if store.Folder == "" {
		return openS3(store.S3, env)
	}
	b, err := openFolder(store.Folder, env)
	if err != nil {
		return nil, err
	}
	return longNames{b}, nil
}
