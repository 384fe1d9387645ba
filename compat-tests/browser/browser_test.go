package browser

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// tab is a tab of the browser that collects what must not happen.
type tab struct {
	context.Context
	console string // the address of the console, without a slash at the end

	mu    sync.Mutex
	wrong []string
}

// openBrowser starts Chromium and returns its first tab.
func openBrowser(t *testing.T, console string) *tab {
	t.Helper()
	profile := t.TempDir()
	t.Cleanup(func() { // Chromium's child processes may still write there after it has ended
		poll.Every(100*time.Millisecond).UntilNil(t, "the profile is removed", func() error { return os.RemoveAll(profile) })
	})
	options := []chromedp.ExecAllocatorOption{
		chromedp.ExecPath(harness.Fetch(t, "chromium")), chromedp.UserDataDir(profile), chromedp.NoFirstRun,
		chromedp.Flag("headless", true), chromedp.Flag("disable-gpu", true), chromedp.Flag("disable-quic", true),
		chromedp.Flag("disable-background-networking", true), chromedp.Flag("disable-component-update", true), chromedp.Flag("disable-sync", true),
		chromedp.Flag("disable-features", "BackForwardCache,RenderDocument,ProactivelySwapBrowsingInstance,SpareRendererForSitePerProcess"), // they cost time on each page
	}
	if os.Getenv("SCREENSHOTS") != "" { // a picture of a long page would lack the width of its scrollbar
		options = append(options, chromedp.Flag("hide-scrollbars", true))
	}
	if os.Geteuid() == 0 {
		options = append(options, chromedp.NoSandbox)
	}
	ctx, cancel := chromedp.NewExecAllocator(context.Background(), options...)
	t.Cleanup(cancel)
	ctx, closeTab := chromedp.NewContext(ctx)
	t.Cleanup(closeTab)
	b := &tab{Context: ctx, console: console}
	if err := chromedp.Listen(ctx, b.watch); err != nil { // this starts the browser
		t.Fatal(err)
	}
	b.run(t, call(network.Enable, network.EnableParams{}), call(log.Enable, cdp.Empty{}))
	return b
}

// call is an action that sends a command of the DevTools protocol.
func call[P, R any](command cdp.Command[P, R], params P) chromedp.Action[chromedp.Void] {
	return chromedp.Func(func(ctx context.Context, t *chromedp.Target) error {
		_, err := cdp.Call(ctx, t, command, params)
		return err
	})
}

// watch notes errors of scripts, refused contents, dialogs, and requests to other addresses.
func (b *tab) watch(event any) {
	what := ""
	switch e := event.(type) {
	case *runtime.EventExceptionThrown:
		what = "a script failed: " + describe(e.ExceptionDetails)
	case *log.EventEntryAdded:
		if e.Entry.Level != log.EntryLevelInfo && e.Entry.Level != log.EntryLevelVerbose && !strings.Contains(e.Entry.Text, "the server responded with a status of 40") {
			what = "the browser complains: " + e.Entry.Text + " " + e.Entry.URL
		}
	case *page.EventJavascriptDialogOpening:
		what = "a dialog says " + e.Message
	case *network.EventRequestWillBeSent:
		if !strings.HasPrefix(e.Request.URL, b.console+"/") {
			what = "a request to another address: " + e.Request.URL
		}
	}
	if what != "" {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.wrong = append(b.wrong, what)
	}
}

func describe(e *runtime.ExceptionDetails) string {
	if e.Exception != nil {
		return e.Text + " " + e.Exception.Description
	}
	return e.Text
}

// run lets the browser do something.
func (b *tab) run(t *testing.T, actions ...chromedp.Action[chromedp.Void]) {
	t.Helper()
	ctx, cancel := context.WithTimeout(b.Context, time.Minute)
	defer cancel()
	if err := chromedp.Do(ctx, actions...); err != nil {
		t.Fatal(err)
	}
}

// get returns the result of an action.
func get[T any](t *testing.T, b *tab, action chromedp.Action[T]) T {
	t.Helper()
	ctx, cancel := context.WithTimeout(b.Context, time.Minute)
	defer cancel()
	value, err := chromedp.Run(ctx, action)
	if err != nil {
		t.Fatal(err)
	}
	return value
}

// open opens a page of the console.
func (b *tab) open(t *testing.T, path string) {
	t.Helper()
	b.run(t, chromedp.Navigate(b.console+path))
}

// evaluate returns the value of an expression in the page.
func evaluate[T any](t *testing.T, b *tab, expression string) T {
	t.Helper()
	return get(t, b, chromedp.Evaluate[T](expression))
}

// waitFor waits until an expression is true, in this page or in the next one.
func (b *tab) waitFor(t *testing.T, expression string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(b.Context, time.Minute)
	defer cancel()
	poll.Every(20*time.Millisecond).UntilNil(t, expression, func() error {
		done, err := chromedp.Run(ctx, chromedp.Evaluate[bool](expression)) // fails while a page is loaded
		if err == nil && !done {
			return errors.New("it is false")
		}
		return err
	})
}

// check fails the test if something happened that must not.
func (b *tab) check(t *testing.T) {
	t.Helper()
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, what := range b.wrong {
		t.Error(what)
	}
	b.wrong = nil
}

// look is a kind of window.
type look struct {
	name          string
	width, height int64
	scheme        string // prefers-color-scheme
}

var looks = []look{{"wide-light", 1280, 800, "light"}, {"phone-dark", 390, 844, "dark"}}

func (b *tab) resize(t *testing.T, l look) {
	t.Helper()
	b.run(t, chromedp.EmulateViewport(l.width, l.height),
		call(emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: l.scheme}}}))
}

// screenshot saves a picture of the page if somebody wants to look at it.
func (b *tab) screenshot(t *testing.T, name string) {
	t.Helper()
	folder := os.Getenv("SCREENSHOTS")
	if folder == "" {
		return
	}
	picture := get(t, b, chromedp.FullScreenshot(100))
	if err := os.WriteFile(filepath.Join(folder, name+".png"), picture, 0o644); err != nil {
		t.Fatal(err)
	}
}

func query(path string, pairs ...string) string {
	q := url.Values{}
	for i := 0; i < len(pairs); i += 2 {
		q.Set(pairs[i], pairs[i+1])
	}
	return fmt.Sprintf("%s?%s", path, q.Encode())
}
