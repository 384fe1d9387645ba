package zookeeper

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// SessionFile has the id and password of the current ZooKeeper session. If this process dies
// without closing the session, the next process on these log directories closes it. Otherwise the
// next process would have to wait until the registration expires with the session.
const SessionFile = "gracchus-zookeeper-session"

// savedSession is the content of SessionFile. The connect string shows whether the session belongs
// to another ZooKeeper, which this directory has used before.
type savedSession struct {
	Connect  string `json:"connect"`
	ID       string `json:"id"`
	Password string `json:"password"`
	// Locks lets the next process prove that the writer is dead. It identifies the lock file of each log directory by boot id, device
	// and inode, which differ for a copied file. A stored file may lack this field.
	Locks []string `json:"locks,omitempty"`
}

// predecessor saves the ZooKeeper session of this process for the next one, and closes the session
// of the previous process.
type predecessor struct {
	store    *storage.Store
	session  session.Config
	embedded bool                              // ZooKeeper runs in this process, and no other process uses its data directory
	fileID   func(path string) (string, error) // returns the ids for savedSession.Locks; nil if this system has none
	logger   *slog.Logger

	saving  sync.Mutex    // held while the file is written
	newest  atomic.Int64  // the latest session to save
	maxWait time.Duration // the time limit of saveWithTimeout; maxSaveWait if 0
}

// connectString identifies the ZooKeeper of a session.
func connectString(c session.Config) string {
	return fmt.Sprint(c.Servers, c.Chroot)
}

// locks returns the ids of the lock files that this process holds.
func (p *predecessor) locks() ([]string, error) {
	if p.fileID == nil {
		return nil, errors.New("files cannot be told apart here")
	}
	var ids []string
	for _, file := range p.store.Directories.LockFiles() {
		id, err := p.fileID(file)
		if err != nil {
			return nil, err
		}
		ids = append(ids, id)
	}
	return ids, nil
}

// maxSaveWait is how long saveWithTimeout waits for the disk. It is longer than the second after which a log directory
// counts as hanging.
const maxSaveWait = 2 * time.Second

// saveWithTimeout calls save, but does not wait long for a disk that hangs, because the broker cannot register meanwhile.
// The session is saved when the disk works again, unless there is a newer one by then.
func (p *predecessor) saveWithTimeout(ctx context.Context, id session.ID, password []byte) error {
	p.newest.Store(int64(id))
	saved := make(chan error, 1)
	go func() {
		p.saving.Lock()
		defer p.saving.Unlock()
		if p.newest.Load() == int64(id) { // an older session must not overwrite a newer one
			saved <- p.save(id, password)
		}
	}()
	limit := cmp.Or(p.maxWait, maxSaveWait)
	select {
	case err := <-saved:
		return err
	case <-time.After(limit):
		return fmt.Errorf("the disk has not written it within %v", limit)
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (p *predecessor) save(id session.ID, password []byte) error {
	locks, err := p.locks()
	if err != nil {
		p.logger.Debug("after a crash the next start waits until the ZooKeeper session expires", "reason", err)
	}
	data, err := json.Marshal(savedSession{
		Connect:  connectString(p.session),
		ID:       strconv.FormatInt(int64(id), 16),
		Password: hex.EncodeToString(password),
		Locks:    locks,
	})
	if err != nil {
		return err
	}
	return p.store.Directories.SaveState(SessionFile, data)
}

// closeSession closes the session of the previous process if that process is dead. It takes at most as long as a connection
// attempt. It returns no error, and ignores a file that is missing or damaged. The only consequence of a failure is that this
// broker's registration waits until the old session expires.
func (p *predecessor) closeSession(ctx context.Context) {
	data, err := p.store.Directories.LoadState(SessionFile)
	if err != nil || data == nil {
		return
	}
	var saved savedSession
	if err := json.Unmarshal(data, &saved); err != nil {
		return
	}
	if saved.Connect != connectString(p.session) {
		return // the session belongs to another ZooKeeper
	}
	number, err := strconv.ParseInt(saved.ID, 16, 64)
	if err != nil {
		return
	}
	password, err := hex.DecodeString(saved.Password)
	if err != nil {
		return
	}
	id := session.ID(number)
	if err := p.checkDead(saved); err != nil {
		p.logger.Warn("a ZooKeeper session was left behind in the log directories. It is not closed, "+
			"because its process may still run; if it does not, the session expires by itself", "session", id.String(), "reason", err)
		return
	}
	ctx, cancel := context.WithTimeout(ctx, p.session.ConnectTimeout)
	defer cancel()
	if err := session.CloseSession(ctx, p.session, id, password); err != nil {
		p.logger.Warn("the ZooKeeper session of the previous process could not be closed; it ends by itself",
			"session", id.String(), "err", err)
	}
}

// checkDead returns nil if the process that saved the session is dead, otherwise why it may be
// alive.
//
// The session of a live process must not be closed. The process that wrote the file can still be alive, if someone has copied its
// log directories to these. A process keeps its lock files locked as long as it lives. So the writer is certainly dead if this process
// has locked the very same files. Process ids and paths would prove nothing, because they differ between containers.
func (p *predecessor) checkDead(saved savedSession) error {
	if p.embedded {
		// Either the process has ended, or it runs its own ZooKeeper on a copy of the data. A close here cannot harm it.
		return nil
	}
	if len(saved.Locks) == 0 {
		return errors.New("the process did not record which locks it held")
	}
	held, err := p.locks()
	if err != nil {
		return err
	}
	for _, lock := range saved.Locks {
		if !slices.Contains(held, lock) {
			return errors.New("the lock files are not the same any more: Kafka has run on the log directories since, " +
				"or they were copied or mounted elsewhere, or log.dirs or the machine's boot is another")
		}
	}
	return nil
}
