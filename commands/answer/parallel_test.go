package answer

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
)

func TestAtOnce(t *testing.T) {
	met, done := make(chan bool), [3]bool{}
	ops.RunParallel(
		func() { met <- true; done[0] = true },
		func() { <-met; done[1] = true }, // neither would return if they came one after another
		func() { done[2] = true },
	)
	if done != [3]bool{true, true, true} {
		t.Errorf("done: %v", done)
	}
	ops.RunParallel()
}

func breaks() { panic("a plate fell") }

// A panic reaches the caller with its original stack, and the other functions still finish.
func TestAtOncePanicsHere(t *testing.T) {
	finished := false
	defer func() {
		text, _ := recover().(string)
		if !finished || !strings.HasPrefix(text, "a plate fell\n") || !strings.Contains(text, "answer.breaks") {
			t.Errorf("finished: %v, panic: %s", finished, text)
		}
	}()
	ops.RunParallel(breaks, func() { finished = true })
	t.Error("no panic")
}
