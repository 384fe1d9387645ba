package browser

import (
	"context"
	"fmt"
	"html"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

func TestActions(t *testing.T) {
	harness.Fetch(t, "chromium")
	address := fmt.Sprintf("127.0.0.1:%d", harness.FreePort(t))
	broker := harness.StartGracchus(t, harness.Options{Properties: []string{"metrics.listener=" + address, "metrics.listener.console.actions=true"}})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	fill(ctx, t, broker.Addr)
	fillQueue(ctx, t, broker.Addr)
	b := openBrowser(t, "http://"+address)
	poll.Until(t, "the queue has four dead letters", func() bool {
		b.open(t, "/queue?id=mailers")
		return strings.Contains(evaluate[string](t, b, "document.body.textContent"), "Dead4")
	})

	for _, look := range looks {
		b.resize(t, look)
		// see waits for a page, and checks it.
		see := func(name, text string) {
			t.Helper()
			b.says(t, text)
			b.inspect(t, look.name+"-action-"+name)
			b.check(t)
		}
		topic := "prices-" + look.name
		b.open(t, "/topics")
		see("topics", "Create a topic")
		b.press(t, "Create a topic")
		see("create", "Replicas")
		b.press(t, "Create the topic", "name", topic, "replicas", "3", "settings", "cleanup.policy=compact")
		see("create-refused", "larger than available brokers")
		b.press(t, "Create the topic", "replicas", "1")
		see("created", "1 partition and 1 replica")

		b.press(t, "Write a message")
		see("write", "Headers")
		b.press(t, "Write the message", "key", "salt", "value", "\n</textarea>"+evil+"\nä", "headers", "trace=1")
		see("write-question", "replaces all earlier messages")
		b.press(t, "Write it anyway")
		see("written", "offset 0 in partition 0")
		if got, want := harness.Run(t, time.Minute, exec.Command(harness.Binary(t), "consume", topic, "--exit", "-b", broker.Addr)), "\n</textarea>"+evil+"\nä\n"; got != want {
			t.Errorf("the topic has %q, want %q", got, want)
		}

		b.open(t, query("/group", "id", evil))
		b.press(t, "Reset offsets")
		see("reset", "Go on from")
		b.press(t, "Preview", "to", "shift", "value", "-3")
		see("reset-preview", "Repeats 3")
		b.press(t, "Reset 3 partitions", "confirmation", evil)
		see("reset-done", "new offsets in 3 partitions")

		b.open(t, "/queue?id=mailers")
		see("queue", "Send dead letters back")
		b.press(t, "Send dead letters back")
		see("resend", "can be sent back")
		b.press(t, "Send them back", "most", "2")
		see("resent", "sent 2 letters back")

		for _, step := range [][2]string{{"Pause", "The queue is paused"}, {"Resume", "The queue is resumed"}} {
			b.open(t, "/queue?id=mailers")
			b.press(t, step[0])
			see(strings.ToLower(step[0]), "Nothing has changed yet")
			b.press(t, step[0]+" the queue")
			b.says(t, step[1])
		}
	}

	// A page on another port of this machine sends a form, even with a valid token.
	b.open(t, "/actions/create-topic")
	token := evaluate[string](t, b, `document.querySelector("[name=token]").value`)
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `<!DOCTYPE html><form method="post" action="%s/actions/create-topic"><input name="name" value="forged"><input name="token" value="%s"><button>Win</button></form>`, b.console, html.EscapeString(token))
	}))
	defer other.Close()
	b.run(t, chromedp.Navigate(other.URL))
	b.press(t, "Win")
	b.waitFor(t, `document.body.innerText.includes("another site")`)
	if topics := harness.Run(t, time.Minute, exec.Command(harness.Binary(t), "topic", "list", "-b", broker.Addr)); strings.Contains(topics, "forged") {
		t.Errorf("another site has created a topic:\n%s", topics)
	}
}

// press fills in fields, whose names and values come in turn, and clicks a link or a button. window.left is
// true until the next page is there.
func (b *tab) press(t *testing.T, title string, fields ...string) {
	t.Helper()
	script := ""
	for i := 0; i < len(fields); i += 2 {
		script += fmt.Sprintf(`{
			const name = %q, value = %q, field = document.getElementById(name);
			if (field) field.value = value;
			else [...document.getElementsByName(name)].find(box => box.value == value).click();
		}`, fields[i], fields[i+1])
	}
	evaluate[bool](t, b, script+fmt.Sprintf(`{
		const control = [...document.querySelectorAll("a, button")].find(e => (e.ariaLabel ?? e.textContent.trim()) == %q);
		if (!control) throw new Error("no such control: " + document.body.innerText);
		setTimeout(() => control.click());
		window.left = true;
	}`, title))
}
