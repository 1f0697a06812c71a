package core

import "testing"

// Cluster-mode clients compute hash slots themselves, so the slots must equal those of Redis Cluster.
func TestHashSlotsMatchRedisCluster(t *testing.T) {
	for key, slot := range map[string]int{"": 0, "123456789": 12739, "foo": 12182, "{user1000}.following": 3443,
		"user1000": 3443, "{}foo": 9500, "foo{{bar}}zap": 4015, "{bar": 4015, "key:000000123456": 11249,
		"{a long tag of 33 bytes, and more}": 316} {
		if got := SlotOf([]byte(key)); got != slot {
			t.Errorf("%q has slot %d, want %d", key, got, slot)
		}
	}
	key := make([]byte, 0, 40)
	for i := range cap(key) {
		slot := 0
		for _, b := range key { // Compute CRC-16/XMODEM bit by bit, from its definition.
			slot ^= int(b) << 8
			for range 8 {
				slot = slot<<1&0xffff ^ slot>>15*0x1021
			}
		}
		if got := SlotOf(key); got != slot%Slots {
			t.Errorf("%q has slot %d, want %d", key, got, slot%Slots)
		}
		key = append(key, byte('a'+i*7%26))
	}
	for slot := range Slots {
		if first, last := SlotsOf(PartOf(slot)); slot < first || slot > last {
			t.Fatalf("slot %d is not among those of its part, %d to %d", slot, first, last)
		}
	}
}

func TestSlotOfCommand(t *testing.T) {
	for _, test := range []struct {
		line  string
		slot  int
		fault Error
	}{
		{"GET foo", 12182, ""},
		{"MGET foo {foo}2", 12182, ""},
		{"MGET foo bar", 0, ErrCrossSlot},
		{"DBSIZE", -1, ""},
		{"EVAL return 1", -1, ""},
		{"SORT foo STORE bar", 0, ErrCrossSlot},
		{"XREAD STREAMS foo {foo}2 0 0", 12182, ""},
	} {
		a := args(test.line)
		if slot, fault := SlotFor(Lookup(a[0]), a); slot != test.slot || fault != test.fault {
			t.Errorf("%s: slot %d, %q, want %d, %q", test.line, slot, fault, test.slot, test.fault)
		}
	}
}
