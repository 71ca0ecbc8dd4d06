package ops

import (
	"fmt"
	"slices"
	"testing"
)

func TestListFunctionsLeaveTheirArgumentsUnchanged(t *testing.T) {
	items := []int{3, 1, 3, 2}
	for _, test := range []struct {
		got  any
		want string
	}{
		{SortedUnique(items), "[1 2 3]"},
		{AppendNew([]int{2}, items...), "[2 3 1]"},
		{Subtract(items, []int{1, 4}), "[3 3 2]"},
		{ContainsAny(items, []int{4, 2}), "true"},
		{ContainsAny(items, []int{4}), "false"},
		{IndexBy(items, func(n int) bool { return n < 3 }), "map[false:3 true:2]"},
		{NewSet(items), "map[1:true 2:true 3:true]"},
	} {
		if got := fmt.Sprint(test.got); got != test.want {
			t.Errorf("got %s, want %s", got, test.want)
		}
	}
	if !slices.Equal(items, []int{3, 1, 3, 2}) {
		t.Errorf("the items have changed to %v", items)
	}
}
