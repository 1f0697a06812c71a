package remedies

import (
	"testing"

	"github.com/laurocaetano/foxtail/resp/health"
)

var _ = register(casesOfDatabaseLimit("database-full", "5000000")...)
var _ = register(casesOfDatabaseLimit("database-nearly-full", "4000000")...)

// casesOfDatabaseLimit returns the cases of a finding that appears when a database of 4 MB has a key of the given size.
func casesOfDatabaseLimit(kind, bytes string) []remedyCase {
	fill := func(t *testing.T, s *scene) {
		s.startCluster(1, "--db0-maxmemory", "4mb noeviction")
		do(t, s.Asked, "SETRANGE", "large", bytes, "x")
	}
	return []remedyCase{{
		kind: kind, name: "higher limit", actions: []health.Action{health.FixConfig},
		run: func(t *testing.T, s *scene) {
			fill(t, s)
			s.follow(health.FixConfig, "raise the limit of the database")
			s.expectEnd()
			s.write(s.Asked)
		},
	}, {
		kind: kind, name: "large key", actions: []health.Action{health.Inspect},
		run: func(t *testing.T, s *scene) {
			fill(t, s)
			s.deleteLargestKey("0")
			s.expectEnd()
		},
	}}
}
