package accounts

import (
	"cmp"
	"testing"
)

func TestCheck(t *testing.T) {
	versions := []Version{
		{},
		{Sent: 10, Acknowledged: 20, Exists: true, Born: 1, Prefix: "a"},
		{Sent: 30, Acknowledged: 40, Exists: true, Born: 1, Prefix: "b"},
		{Sent: 50, Acknowledged: 60},
		{Sent: 70, Acknowledged: 80, Exists: true, Born: 4, Prefix: "b"},
		{Sent: 90, Acknowledged: Never, Exists: true, Born: 4, Prefix: "b", Denied: "RPUSH"},
	}
	old, again := Session{Version: 1, Sent: 21}, Session{Version: 4, Sent: 81}
	for name, test := range map[string]struct {
		Request
		isValid bool
	}{
		"allowed during the change":  {Request{Session: old, Prefix: "a", Sent: 39, Replied: 45, Allowed: true}, true},
		"allowed after the change":   {Request{Session: old, Prefix: "a", Sent: 41, Replied: 45, Allowed: true}, false},
		"served after the change":    {Request{Session: old, Prefix: "a", Replied: 35, Allowed: true, After: 2}, false},
		"allowed before the grant":   {Request{Session: old, Prefix: "b", Sent: 22, Replied: 29, Allowed: true}, false},
		"refused during the grant":   {Request{Session: old, Prefix: "b", Sent: 39, Replied: 45}, true},
		"refused after the grant":    {Request{Session: old, Prefix: "b", Sent: 41, Replied: 45}, false},
		"allowed for a deleted user": {Request{Session: old, Prefix: "b", Sent: 81, Replied: 85, Allowed: true}, false},
		"old password": {
			Request{Session: Session{1, 41}, Prefix: "b", Sent: 42, Replied: 45, Allowed: true}, false},
		"valid password is refused": {Request{Session: old, Command: Login, Sent: 21, Replied: 29}, false},
		"refused during a rotation": {Request{Session: old, Command: Login, Sent: 21, Replied: 31}, true},
		"allowed, outcome unknown":  {Request{Session: again, Sent: 99, Replied: 100, Allowed: true}, true},
		"refused, outcome unknown":  {Request{Session: again, Sent: 99, Replied: 100}, true},
	} {
		test.Command = cmp.Or(test.Command, "RPUSH")
		a := Account{Name: "app", Versions: versions, Requests: []Request{test.Request}}
		if err := a.Check(); (err == nil) != test.isValid {
			t.Errorf("%s: got %v, want a valid history: %v", name, err, test.isValid)
		}
	}
}
