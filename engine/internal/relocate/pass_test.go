package relocate

import (
	"slices"
	"testing"
	"unsafe"
)

func TestAllPassesTogetherMoveEveryAllocation(t *testing.T) {
	var p Pass
	original := append(make([]int, 0, 10), 1, 2, 3)
	originalText := string(make([]byte, 50))
	originalPointer := new(7)
	large := make([]byte, sharedSpanMax+1)
	numbers, text, pointer := original, originalText, originalPointer
	for range Phases {
		numbers = Slice(&p, numbers)
		text = String(&p, text)
		pointer = Pointer(&p, pointer)
		if p.empties(unsafe.Pointer(&numbers[0])) || p.Moves(text) || p.empties(unsafe.Pointer(pointer)) {
			t.Fatal("an allocation remains in an emptied region")
		}
		if &Slice(&p, large)[0] != &large[0] {
			t.Error("an allocation with its own span was moved")
		}
		if Slice(&p, []int(nil)) != nil || Slice(&p, original[:0:0]) == nil || Pointer(&p, (*int)(nil)) != nil {
			t.Error("nil and empty are confused")
		}
		p.Next()
	}
	if &numbers[0] == &original[0] || !slices.Equal(numbers, original) || cap(numbers) != cap(original) {
		t.Errorf("the slice is %v at %p with capacity %d, and was at %p", numbers, numbers, cap(numbers), original)
	}
	if unsafe.StringData(text) == unsafe.StringData(originalText) || text != originalText {
		t.Errorf("the string was not copied: %q", text)
	}
	if pointer == originalPointer || *pointer != 7 {
		t.Errorf("the number was not copied: %d", *pointer)
	}
}
