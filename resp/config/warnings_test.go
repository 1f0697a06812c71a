package config

import (
	"strings"
	"testing"
)

func TestACLPubsubDefaultThatUserLinesIgnoreIsReported(t *testing.T) {
	const (
		allChannels = "acl-pubsub-default allchannels\n"
		user        = "user ann on >secret ~* +@all\n"
	)
	aclfile := write(t, "users.acl", user)

	for _, test := range []struct {
		start
		warns bool
	}{
		{start{file: allChannels + user}, true},
		{start{file: user + allChannels}, true},
		{start{file: allChannels, flags: "--user|ann on >secret"}, true},
		{start{env: "FOXTAIL_ACL_PUBSUB_DEFAULT=ALLCHANNELS", flags: "--aclfile|" + aclfile}, true},
		{start{file: allChannels}, false},
		{start{file: user}, false},
		{start{flags: "--acl-pubsub-default|resetchannels|--aclfile|" + aclfile}, false},
	} {
		_, log, err := test.load(t)
		if err != nil {
			t.Fatalf("%q: %v", test.start, err)
		}
		if warns := strings.Contains(log, `WARN msg="acl-pubsub-default`); warns != test.warns {
			t.Errorf("%q: warns is %t, want %t:\n%s", test.start, warns, test.warns, log)
		}
	}
}
