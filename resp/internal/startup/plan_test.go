package startup

import "testing"

// Version 0.11.0 stores an empty value when the line of a newer directive is removed for a rollback.
func TestEmptyStoredValueMeansTheDefault(t *testing.T) {
	settings := map[string]string{"cluster-vote-timeout": "", "notify-keyspace-events": "", "maxmemory": "100"}
	notes := Notes{IsOpen: true}
	for name, want := range map[string]string{
		"cluster-vote-timeout": "10", "notify-keyspace-events": "", "maxmemory": "100",
	} {
		if got, ok := notes.Value(settings, name); got != want || !ok {
			t.Errorf("%s is %q (%v), want %q", name, got, ok, want)
		}
	}
}
