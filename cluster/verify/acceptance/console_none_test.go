//go:build !integration

package acceptance

import "testing"

// startBrowser starts nothing, because only the build tag integration compiles the library that drives a browser.
func startBrowser(t *testing.T) { t.Log("no browser is started: -tags integration") }
