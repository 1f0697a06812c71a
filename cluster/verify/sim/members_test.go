package sim

import "testing"

// Learner 3 is a member after entries 10 and 30. Only entry 30 adds learner 4, and no entry adds learner 5.
func TestMemberCheckToleratesOnlyALearnerThatALaterEntryAdds(t *testing.T) {
	for name, test := range map[string]struct {
		role          string
		first, second []uint64 // the reports after entry 20
		isSame        bool
	}{
		"an early learner in the second report": {"learners", []uint64{3}, []uint64{3, 4}, true},
		"an early learner in the first report":  {"learners", []uint64{3, 4}, []uint64{3}, true},
		"a learner that no entry adds":          {"learners", []uint64{3}, []uint64{3, 5}, false},
		"a lost learner":                        {"learners", []uint64{3}, nil, false},
		"an early voter":                        {"voters", []uint64{3}, []uint64{3, 4}, false},
	} {
		c := newMemberChecker(nil)
		c.record(memberSet{test.role, 1, 10}, []uint64{3})
		c.record(memberSet{test.role, 1, 30}, []uint64{3, 4})
		c.record(memberSet{test.role, 1, 20}, test.first)
		if _, isSame := c.record(memberSet{test.role, 1, 20}, test.second); isSame != test.isSame {
			t.Errorf("%s: the reports agree: %v, want %v", name, isSame, test.isSame)
		}
	}
}
