package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// errorTexts are the fields whose values are messages for people.
var errorTexts = []string{
	"trouble", "join_trouble", "stuck_reason", "data_dir_trouble", "archive_last_error", "master_link_error",
	"tls_cert_refusal", "archive_key_error",
}

// misleadingTexts have the typical words of errors with various causes.
var misleadingTexts = []string{
	"something else", "connection refused", "it belongs to another cluster", "it has restarted without its data",
	"certificate", "it does not speak TLS", "it does not reply", "timed out", "the name x can't be resolved",
	"a:1: WRONGPASS", "the login was refused", "a:1: MASTERDOWN", "a:1: dial tcp: connection refused",
	"waiting for the first node", "join leads to another cluster at b:1", "OOM x", "no space left",
}

// adviceFor returns everything in the report on a status, except for the details, which quote errors. A text that is
// not empty replaces all error texts, and leaves the cause codes as they are.
func adviceFor(t *testing.T, status, text string) string {
	t.Helper()
	reworded := reply(status)
	for _, member := range reworded.Elems {
		for pair := range slices.Chunk(member.Elems, 2) {
			if pair[1].Str != "" && slices.Contains(errorTexts, pair[0].Str) {
				pair[1].Str = cmp.Or(text, pair[1].Str)
			}
		}
	}
	nodes, err := Read(reworded)
	if err != nil {
		t.Fatal(err)
	}

	r := Judge(nodes)
	for i := range r.Troubles {
		r.Troubles[i].Detail = ""
	}
	return fmt.Sprintf("%+v", r)
}

// checkRewording fails if the advice for a status depends on the words of an error text.
func checkRewording(t *testing.T, status string) {
	t.Helper()
	if !slices.ContainsFunc(errorTexts, func(name string) bool { return strings.Contains(status, name+"=") }) {
		return
	}
	want := adviceFor(t, status, "")
	for _, text := range misleadingTexts {
		if got := adviceFor(t, status, text); got != want {
			t.Errorf("the error text %q changes the advice for\n%s\ngot  %s\nwant %s", text, status, got, want)
		}
	}
}

func TestRewordingAnErrorChangesNoAdvice(t *testing.T) {
	const (
		absent  = up + "\n" + up + "\n" + down + "trouble=x trouble_cause="
		joining = "state=up voter=0 join_trouble=x join_addresses=a:1 join_cause="
	)
	for status, want := range map[string]Action{
		absent + "port-closed": StartNode, absent + "other-cluster": RejoinNode, absent + "emptied": "",
		absent + "certificate": FixCertificate, absent + "no-tls": Inspect, absent + "second-process": Inspect,
		absent + "hangs-up": Inspect, absent + "unproven": Inspect, absent + "unresolved": CheckProcess,
		absent + "no-route": CheckProcess, absent + "timed-out": CheckProcess, absent + "one-way": CheckProcess,
		absent + "no-reply": CheckProcess, absent + "other": CheckProcess, absent + "of-a-later-version": CheckProcess,

		joining + "conflict": Inspect, joining + "wrong-password": FixConfig, joining + "login-refused": FixConfig,
		joining + "certificate": FixCertificate, joining + "no-quorum": Inspect, joining + "nodes-absent": StartNode,
		joining + "other": CheckNetwork,
	} {
		checkRewording(t, status)
		var got Action
		if steps := judged(t, status).Troubles[0].Steps; len(steps) > 0 {
			got = steps[0].Action
		}
		if got != want {
			t.Errorf("the first step is %s, want %s, for\n%s", got, want, status)
		}
	}
}
