package lists

import (
	"slices"
	"testing"
)

func TestFilterAndWithoutDivideAListAndLeaveItAsItIs(t *testing.T) {
	all, isOdd := []int{3, 2, 1, 4}, func(n int) bool { return n%2 == 1 }
	odd, even := Filter(all, isOdd), Without(all, isOdd)
	if got, want := slices.Concat(odd, even, all), []int{3, 1, 2, 4, 3, 2, 1, 4}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
