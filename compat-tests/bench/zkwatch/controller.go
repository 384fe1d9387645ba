package zkwatch

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"
)

// controllerWatch reads the current controller from ZooKeeper and notices when it is gone.
type controllerWatch struct {
	ID   int    // broker id of the controller
	root string // of the cluster's znodes
	conn *zk.Conn
	gone <-chan zk.Event
}

// connectZooKeeper connects to the server of a connect string. root is the path of the cluster's znodes.
func connectZooKeeper(connect string) (conn *zk.Conn, root string, err error) {
	server, path, _ := strings.Cut(connect, "/")
	conn, _, err = zk.Connect([]string{server}, 60*time.Second, zk.WithLogger(quietZooKeeper{}))
	return conn, "/" + path, err
}

// WatchController watches the controller of the cluster at a connect string.
func WatchController(connect string) (*controllerWatch, error) {
	conn, root, err := connectZooKeeper(connect)
	if err != nil {
		return nil, err
	}
	data, _, gone, err := conn.GetW(root + "/controller")
	if err != nil {
		conn.Close()
		return nil, fmt.Errorf("%s/controller: %w", root, err)
	}
	var controller struct{ BrokerID int }
	if err := json.Unmarshal(data, &controller); err != nil {
		conn.Close()
		return nil, fmt.Errorf("%s/controller is %q: %w", root, data, err)
	}
	return &controllerWatch{ID: controller.BrokerID, root: root, conn: conn, gone: gone}, nil
}

// UntilGone returns when ZooKeeper reports that the controller's znode was deleted.
func (w *controllerWatch) UntilGone(limit time.Duration) (time.Time, error) {
	select {
	case event := <-w.gone:
		now := time.Now()
		if event.Type != zk.EventNodeDeleted {
			return now, fmt.Errorf("the watch of the controller ended with %v", event)
		}
		return now, nil
	case <-time.After(limit):
		return time.Time{}, fmt.Errorf("the controller that was killed still has its znode after %v", limit)
	}
}

// Expire deletes the znodes of a killed controller, as ZooKeeper does when its session ends.
func (w *controllerWatch) Expire() error {
	_, err := w.conn.Multi(
		&zk.DeleteRequest{Path: w.root + "/controller", Version: -1},
		&zk.DeleteRequest{Path: fmt.Sprint(w.root, "/brokers/ids/", w.ID), Version: -1},
	)
	if errors.Is(err, zk.ErrNoNode) { // the other brokers have evicted it already
		return nil
	}
	return err
}

func (w *controllerWatch) Close() { w.conn.Close() }
