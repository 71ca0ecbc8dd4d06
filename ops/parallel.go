package ops

import (
	"fmt"
	"runtime/debug"
	"sync"
)

// RunParallel calls all functions at the same time and returns when the last one has returned. If one of them panics, RunParallel
// panics with the text and the original stack. The bot recovers this panic; a panic in another goroutine would end the process.
func RunParallel(functions ...func()) {
	panics := make([]any, len(functions))
	var group sync.WaitGroup
	for i, call := range functions {
		group.Go(func() { panics[i] = CapturePanic(call) })
	}
	group.Wait()
	for _, p := range panics {
		if p != nil {
			panic(p)
		}
	}
}

// CapturePanic returns the text and the stack of a panic in call, or nil.
func CapturePanic(call func()) (text any) {
	defer func() {
		if p := recover(); p != nil {
			text = fmt.Sprintf("%v\n%s", p, debug.Stack())
		}
	}()
	call()
	return nil
}

// MapParallel converts all items at the same time, and returns the results in the order of the items.
func MapParallel[Q, A any](items []Q, convert func(Q) A) []A {
	results, calls := make([]A, len(items)), make([]func(), len(items))
	for i, item := range items {
		calls[i] = func() { results[i] = convert(item) }
	}
	RunParallel(calls...)
	return results
}
