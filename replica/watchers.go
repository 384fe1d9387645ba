package replica

import (
	"slices"
	"sync"
	"sync/atomic"
)

// Watcher is notified of changes in partitions. A typical watcher is a fetch session.
//
// token is the value that was passed to Watch, and identifies the partition. isAwaited is true if the change is of a kind
// that the watcher waits for (see Changes). If it is false, the watcher only needs to remember that the partition has changed.
// Changed may be called although nothing has changed, and it must not block.
//
// If the change wakes a waiting fetch, Changed returns a function that continues that fetch, and otherwise nil. The caller
// calls the function once, without holding locks.
type Watcher interface {
	Changed(token uint32, isAwaited bool) (goOn func())
}

// Wakeups are functions that continue waiting fetches after a change. A nil *Wakeups is empty.
//
// They are collected so that the goroutine that has appended records can also send them to the waiting fetches. Waking
// another goroutine for that often means waking a thread. In a measurement, that made a record's way from producer to
// consumer 50% more costly and 25% slower.
type Wakeups []func()

// RunInBackground runs each function in a goroutine of its own, and empties the list.
func (w *Wakeups) RunInBackground() {
	if w == nil {
		return
	}
	for _, goOn := range *w {
		go goOn()
	}
	*w = nil
}

// Run runs the first function in this goroutine, which saves waking another one. The others run
// in goroutines of their own, so that none waits for another.
func (w *Wakeups) Run() {
	if w == nil || len(*w) == 0 {
		return
	}
	first := (*w)[0]
	*w = (*w)[1:]
	w.RunInBackground()
	first()
}

// Changes says what has changed in a partition, or which changes a watcher waits for. Watcher.Changed is called as follows:
//
//	change       the watcher waits for it   it does not
//	Appends      isAwaited is true          no call
//	Commits      isAwaited is true          isAwaited is false
//	allChanges   isAwaited is true          isAwaited is true
//
// Every watcher hears of commits, because every fetch response carries the high watermark.
type Changes uint8

const (
	Appends Changes = 1 << iota // the log end offset: for readers of uncommitted records
	Commits                     // the high watermark and the last stable offset

	// allChanges means that anything may have changed, including the role or the log start offset.
	allChanges = Appends | Commits
)

// watchers are the watchers of one partition. There are usually a few but can be thousands. A plain list is enough: searching
// it for a removal costs less than notifying all its watchers once, and an index would double the memory of each watch.
type watchers struct {
	notEmpty atomic.Bool // list is not empty

	mu   sync.Mutex
	list []watch
}

type watch struct {
	watcher      Watcher
	token        uint32
	awaitedKinds Changes
}

// Watch makes the partition notify w of later changes. awaitedKinds says whether w waits for appends, commits, both or neither.
//
// When the partition is deleted or its directory fails, w gets a last notification, at once if that has happened already.
func (p *Partition) Watch(w Watcher, token uint32, awaitedKinds Changes) {
	p.watchers.add(watch{watcher: w, token: token, awaitedKinds: awaitedKinds})
	if p.roleState.Load().goneErr != nil {
		const isAwaited = true // every watcher awaits such a change
		if goOn := w.Changed(token, isAwaited); goOn != nil {
			go goOn()
		}
	}
}

// Unwatch removes the watcher. A notification that is under way may still arrive.
func (p *Partition) Unwatch(w Watcher, token uint32) { p.watchers.remove(w, token) }

func (ws *watchers) add(w watch) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	ws.list = append(ws.list, w)
	ws.notEmpty.Store(true)
}

func (ws *watchers) remove(w Watcher, token uint32) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	i := slices.IndexFunc(ws.list, func(l watch) bool { return l.token == token && l.watcher == w })
	if i < 0 {
		return
	}
	last := len(ws.list) - 1
	ws.list[i] = ws.list[last]
	ws.list[last] = watch{}
	ws.list = ws.list[:last]
	switch {
	case last == 0:
		ws.list = nil // free the memory: of thousands of partitions most are watched only briefly
		ws.notEmpty.Store(false)
	case last < cap(ws.list)/4: // most of the array is unused, so move the list to a smaller one
		ws.list = slices.Clip(slices.Clone(ws.list))
	}
}

// notify notifies the watchers, as the table at Changes says. The functions that
// continue fetches are added to woken. If woken is nil, they run in goroutines of their own.
func (ws *watchers) notify(what Changes, woken *Wakeups) {
	if !ws.notEmpty.Load() {
		return
	}
	var few [8]watch // room on the stack, so that copying a short list does not allocate
	ws.mu.Lock()
	list := append(few[:0], ws.list...) // the list may change during the calls
	ws.mu.Unlock()
	for _, w := range list {
		isAwaited := w.awaitedKinds&what != 0 || what == allChanges // the second test matters if awaitedKinds is 0
		if !isAwaited && what == Appends {
			continue
		}
		goOn := w.watcher.Changed(w.token, isAwaited)
		switch {
		case goOn == nil:
		case woken == nil:
			go goOn()
		default:
			*woken = append(*woken, goOn)
		}
	}
}
