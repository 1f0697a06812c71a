//go:build integration

package acceptance

import (
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

func TestConsoleDescribesANewClusterAndItsClients(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := startConsoleNode(t, "--maxmemory", "1000kb")
	c.shows("#history ol", "a became the leader")
	c.text(`const first = events.find(event => event.kind === 'leader');
		mergeEvents([{ ...first, timeMs: first.timeMs + 200, detail: 'the next term' }], 0);
		draw(); ''`)
	c.until(`document.querySelector('#history ol').innerText.match(/became the leader/g).length === 1`)
	c.until(`[...document.querySelectorAll('.chart text')].some(label => label.textContent === '1000 KB')`)

	for _, library := range []string{"go-redis", "jedis"} {
		client := talkTo(t, c.Nodes[0].Addr())
		client.want("CLIENT SETNAME shop", "OK")
		client.want("CLIENT SETINFO LIB-NAME "+library, "OK")
		client.want("SELECT 3", "OK")
		client.want("SET key value", "OK")
	}
	c.do(chromedp.Navigate(c.urls[0]))
	c.shows("#clients", "go-redis, jedis")
	c.shows("#keys code", "--memkeys -n 3")
	c.hasNoErrors()
}
