package answer

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
)

func TestRunParallelRunsFunctionsConcurrently(t *testing.T) {
	met, done := make(chan bool), [3]bool{}
	ops.RunParallel(
		func() { met <- true; done[0] = true },
		func() { <-met; done[1] = true }, // neither would return if they came one after another
		func() { done[2] = true },
	)
	if done != [3]bool{true, true, true} {
		t.Errorf("finished = %v, want all", done)
	}
	ops.RunParallel()
}

func panicForTest() { panic("a plate fell") }

// A panic reaches the caller with its original stack, and the other functions still finish.
func TestRunParallelForwardsPanicToCaller(t *testing.T) {
	finished := false
	defer func() {
		text, _ := recover().(string)
		if !finished || !strings.HasPrefix(text, "a plate fell\n") || !strings.Contains(text, "answer.panicForTest") {
			t.Errorf("finished = %v, panic = %s, want true and the original stack", finished, text)
		}
	}()
	ops.RunParallel(panicForTest, func() { finished = true })
	t.Error("RunParallel returned, want a panic")
}
