package health

import (
	"regexp"
	"strings"
	"testing"
)

var (
	// usersText matches the end of a host name or a path in the input of reply.
	usersText  = regexp.MustCompile(`\.example\.org|redis1|(_dir|dir_[a-z]+)=/[a-z]+`)
	quotedWord = regexp.MustCompile(`'[^']*'`)
)

// checkQuoting adds shell syntax to the host names and paths of a status, and fails if a suggested command has that
// syntax outside quotes. Each scenario of this package's tests passes through this check, and through
// checkRewording.
func checkQuoting(t *testing.T, status string) {
	t.Helper()
	checkRewording(t, status)
	const syntax = "`id`"
	v := reply(usersText.ReplaceAllString(status, "${0}"+syntax))
	for _, member := range v.Elems {
		address := &member.Elems[3].Str
		*address = strings.Replace(*address, ":", syntax+":", 1)
	}
	nodes, err := Read(v)
	if err != nil {
		t.Fatal(err)
	}
	for _, trouble := range Judge(nodes).Troubles {
		for _, s := range trouble.Steps {
			if strings.Contains(quotedWord.ReplaceAllString(s.Command, ""), syntax) {
				t.Errorf("a step for %s has unquoted text: %s", trouble.Kind, s.Command)
			}
		}
	}
}

func TestCommandsQuoteHostsAndPaths(t *testing.T) {
	checkQuoting(t, up+"aside_dir=/data aside_first=1 aside_last=2")
	checkQuoting(t, up+"master_host=redis1 master_port=6379 master_link_status=down")
}
