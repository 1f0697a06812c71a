package web

import (
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"net/http"
	"strings"
)

// The sources have the format of: prettier --use-tabs --single-quote --print-width 120 --arrow-parens avoid
//
//go:embed console.html console.css js/*.js
var consoleSources embed.FS

var (
	consoleStyle = joinSources("console.css")

	// The scripts share one scope. main.js starts the page, and therefore comes last.
	consoleScript = "'use strict';\n" + joinSources("js/dom.js", "js/format.js", "js/state.js", "js/verdict.js",
		"js/nodes.js", "js/chart.js", "js/history.js", "js/details.js", "js/usage.js", "js/actions.js", "js/main.js")

	// consolePage contains its style and its script, so that a browser never mixes the files of two versions.
	consolePage = []byte(strings.NewReplacer(
		"<style></style>", "<style>"+consoleStyle+"</style>",
		"<script></script>", "<script>"+consoleScript+"</script>",
	).Replace(joinSources("console.html")))

	// contentPolicy is the console's Content-Security-Policy. It allows only the page's own script and style, and
	// requests to the same node.
	contentPolicy = "default-src 'none'; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; " +
		"frame-ancestors 'none'; script-src " + hashOf(consoleScript) + "; style-src " + hashOf(consoleStyle)
)

// joinSources returns the text of the named source files. REQUIRES: the files are embedded.
func joinSources(names ...string) string {
	var joined strings.Builder
	for _, name := range names {
		text, err := consoleSources.ReadFile(name)
		if err != nil {
			panic(err)
		}
		joined.Write(text)
	}
	return joined.String()
}

// hashOf returns the source expression with which a Content-Security-Policy allows an inline script or style.
func hashOf(text string) string {
	sum := sha256.Sum256([]byte(text))
	return "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
}

func serveConsolePage(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Content-Security-Policy", contentPolicy)
	w.Header().Set("Referrer-Policy", "no-referrer")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Cache-Control", "no-cache") // an upgrade may change the page
	_, _ = w.Write(consolePage)                 // a failure means that the client has disconnected
}
