//go:build integration

package acceptance

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
)

// tab is a page in a headless browser.
type tab struct {
	t   *testing.T
	ctx context.Context

	mu     sync.Mutex // guards errors
	errors []string   // JavaScript errors, and violations of the Content Security Policy
}

// browser returns the path of an installed Chromium or Chrome, or "" if there is none.
func browser() string {
	for _, name := range []string{"chromium", "chromium-browser", "google-chrome"} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	return ""
}

// startBrowser leaves a browser running until the test ends, if one is installed.
func startBrowser(t *testing.T) {
	if browser() != "" {
		newTab(t).until("true")
	}
}

// newTab starts a headless browser, or skips the test if no browser is installed.
func newTab(t *testing.T, more ...chromedp.ExecAllocatorOption) *tab {
	t.Helper()
	if browser() == "" {
		t.Skip("no browser is installed (Debian: chromium)")
	}
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(browser()), chromedp.NoSandbox,
		chromedp.StartTimeout(4*harness.WaitMax), chromedp.DisableGPU, chromedp.Flag("disable-quic", true),
		chromedp.Flag("disable-component-update", true),
		// The browser must not contact other hosts.
		chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"))
	ctx, cancel := chromedp.NewExecAllocator(context.Background(), append(options, more...)...)
	t.Cleanup(cancel)
	ctx, cancel = chromedp.NewContext(ctx)
	t.Cleanup(cancel)
	b := &tab{t: t, ctx: ctx}
	if err := chromedp.Listen(ctx, b.onEvent); err != nil {
		t.Fatal(err)
	}
	return b
}

func (b *tab) onEvent(event any) {
	text := ""
	switch e := event.(type) {
	case *runtime.EventExceptionThrown:
		text = fmt.Sprint(e.ExceptionDetails)
	case *log.EventEntryAdded:
		if e.Entry.Source == log.EntrySourceSecurity || e.Entry.Source == log.EntrySourceJavascript {
			text = e.Entry.Text
		}
	}
	if text != "" {
		b.mu.Lock()
		b.errors = append(b.errors, text)
		b.mu.Unlock()
	}
}

func (b *tab) do(actions ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	if err := chromedp.Do(b.ctx, actions...); err != nil {
		b.t.Fatal(err)
	}
}

// until waits until a JavaScript expression is true in the page.
func (b *tab) until(expression string) {
	b.t.Helper()
	within(b.t, harness.WaitMax, expression, func() error {
		is, err := chromedp.Run(b.ctx, chromedp.Evaluate[bool]("!!("+expression+")"))
		if err != nil || is {
			return err
		}
		text, err := chromedp.Run(b.ctx, chromedp.Evaluate[string]("document.title + document.body.innerText"))
		return errors.Join(err, fmt.Errorf("the page says %q", text))
	})
}

// press waits for the first button of an action, and clicks the button once. The page itself finds and clicks the
// button in one step, because a redraw between two steps would move or replace the button.
func (b *tab) press(action string) {
	b.t.Helper()
	b.until(fmt.Sprintf(`(() => {
		const button = document.querySelector('[data-do=%s]:not([aria-disabled])');
		button?.click();
		return button;
	})()`, action))
}

// In a real browser, the console must report problems, its buttons must work, and text from clients, such as the key
// "<marquee>", must not be interpreted as HTML.
func TestConsoleWorksInBrowser(t *testing.T) {
	t.Parallel()
	b := newTab(t)
	port := harness.FreePort(t)
	c := harness.Start(t, 1, "--http-port", fmt.Sprint(port), "--slowlog-log-slower-than", "0")
	c.Add()
	c.Add()
	c.WaitVoters(3)
	do(t, c.Nodes[0], "SET", "<marquee>", "1")
	b.do(chromedp.Navigate(fmt.Sprintf("http://127.0.0.1:%d/", port)))
	b.until(`document.querySelector('.votes')?.innerText.includes('3 of 3 up, tolerates 1 failure')`)
	b.until(`document.querySelector('.votes').innerText.includes('Leader: node ')`)
	b.until(`document.body.innerText.includes('<marquee>') && !document.querySelector('marquee')`)

	if slow := b.text(`document.querySelector('#slow').innerText`); strings.Contains(slow, "RAFT HISTORY") {
		t.Errorf("the console's own questions are among the slow commands:\n%s", slow)
	}
	b.picture("real", true)

	old := c.Leader()
	b.press("transfer")
	const message = `document.querySelector('#said').textContent`
	b.until(message)
	if said := b.text(message); !strings.Contains(said, "is the leader now") {
		t.Fatalf("after the transfer, the page says %q", said)
	}
	waitReplaced(t, c, old)

	b.press("snapshot")
	b.until(`document.querySelector('dialog[open]')?.innerText.includes('drops its history')`)
	b.do(chromedp.Click(chromedp.CSS("dialog .danger")))
	b.until(`document.body.innerText.includes('The node writes a snapshot')`)

	c.Nodes[2].Kill()
	down := "node " + c.Nodes[2].Addr()[len("127.0.0.1:"):] + " is down"
	b.until(fmt.Sprintf(`document.querySelector('.verdict').innerText.includes(%q) && document.title.startsWith('▲')`, down))
	b.until(`document.querySelector('.votes').innerText.includes('2 of 3 up, no fault tolerance')`)
	b.press("remove")
	b.until(`document.activeElement.innerText === 'Cancel'`)
	b.do(chromedp.KeyEvent("\r"))
	b.until(`!document.querySelector('dialog').open && document.querySelector('[data-do=remove]')`)
	b.picture("real-trouble", true)
	b.do(chromedp.EmulateViewport(360, 800))
	b.until(`document.documentElement.scrollWidth <= 360`)
	b.picture("real-phone", true)

	c.Nodes[1].Kill()
	b.until(`document.querySelector('h1').innerText.startsWith('The quorum is lost') && document.title[0] === '✕'`)
	c.Nodes[0].Kill()
	b.until(`document.querySelector('h1').innerText.endsWith('does not answer the console')`)
	b.hasNoErrors()
}

// logIn fills in the login dialog, and presses Enter.
func (b *tab) logIn(user, password string) {
	b.t.Helper()
	b.until(`document.querySelector('h1')?.innerText === 'Log in to see the cluster'`)
	b.press("login")
	b.text(fmt.Sprintf(`document.querySelector('[name=user]').value = %q`, user))
	b.do(chromedp.KeyEvent(password + "\r"))
}

func TestConsoleShowsOnlyWhatItsUserMayRead(t *testing.T) {
	t.Parallel()
	b := newTab(t)
	n := startMonitoredNode(t)
	const sections = `[...document.querySelectorAll('section')].map(section => section.id).join(' ')`

	n.setRules(watcherRules)
	b.do(chromedp.Navigate("http://" + n.httpAddr))
	b.logIn("ann", "secret")
	b.until(sections + ` === 'nodes history databases users keys'`)
	n.expectErrors("watching the console")

	b.until(`!document.querySelector('#nodes button')`)
	b.until(`cluster.bigKeys.includes('--user "${ADMIN_USER:?}"')`)

	// The permission ends while the dialog is open.
	n.do("ACL SETUSER ann +raft|snapshot")
	b.press("snapshot")
	n.setRules(watcherRules)
	b.do(chromedp.Click(chromedp.CSS("dialog .danger")))
	b.until(`document.querySelector('#said').innerText.startsWith('NOPERM')`)
	n.expectErrors("a refused button", "denied raft|snapshot")

	// This user can read neither the node's ID, nor the history, nor the threshold of the slow log.
	n.setRules("+raft|status +slowlog|get +client|list")
	b.press("logout")
	b.logIn("ann", "secret")
	b.until(sections + ` === 'nodes databases users slow clients'`)
	b.until(`document.querySelector('#from').innerText === 'seen from ` + n.httpAddr + ` by ann'`)
	b.until(`document.querySelector('#slow h2').innerText.trim() === 'Slow commands'`)
	b.hasNoErrors()
}

func (b *tab) hasNoErrors() {
	b.t.Helper()
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.errors) > 0 {
		b.t.Errorf("the browser complains: %q", b.errors)
	}
}
